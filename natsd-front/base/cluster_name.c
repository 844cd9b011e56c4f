#include "config.h"

#include <pthread.h>
#include <stdatomic.h>

#include "natsd-front/base/cluster_name.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char adopted[CLUSTER_NAME_MAX], neighbours[CLUSTER_NEIGHBOURS_MAX + 1];
static atomic_bool adopted_is_generated;

struct str
cluster_name(const struct options *o)
{
	static thread_local char copy[CLUSTER_NAME_MAX];

	if (o->cluster_name[0] != '\0' || o->cluster_port == 0)
		return (str_of(o->cluster_name));
	pthread_mutex_lock(&lock);
	memcpy(copy, adopted, sizeof(copy));
	pthread_mutex_unlock(&lock);
	return (str_of(copy));
}

bool
cluster_name_is_generated(const struct options *o)
{
	return (o->cluster_name[0] == '\0' && adopted_is_generated);
}

void
cluster_name_adopt(struct str name, bool generated)
{
	pthread_mutex_lock(&lock);
	str_terminate(adopted, sizeof(adopted), name);
	adopted_is_generated = generated;
	pthread_mutex_unlock(&lock);
}

void
cluster_neighbours_set(struct str names)
{
	pthread_mutex_lock(&lock);
	str_terminate(neighbours, sizeof(neighbours), names);
	pthread_mutex_unlock(&lock);
}

void
cluster_neighbours_write(struct json_out *j, const char *key)
{
	pthread_mutex_lock(&lock);
	if (neighbours[0] != '\0') {
		json_key(j, key);
		json_array_begin(j);
		for (struct str rest = str_of(neighbours); rest.n > 0;)
			json_str(j, str_cut(&rest, '\n'));
		json_array_end(j);
	}
	pthread_mutex_unlock(&lock);
}
