#include "config.h"

#include <pthread.h>
#include <stdatomic.h>

#include "natsd-front/base/cluster_name.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char adopted[CLUSTER_NAME_MAX];
static atomic_bool adopted_is_generated;

struct str
cluster_name(const struct options *o)
{
	static _Thread_local char copy[CLUSTER_NAME_MAX];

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
