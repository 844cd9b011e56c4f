/* What a reload may change in the leafnodes block.  Refusals show no texts: some are secrets. */
#include "config.h"

#include "natsd-supervisor/config/leaf.h"

#define NOT_RELOADED "config reload not supported for LeafNode"

static const char *
truth(int64_t value)
{
	return (value != 0 ? "true" : "false");
}

static bool
has_user(const struct leaf_options *o, const struct leaf_user *like, uint32_t likely)
{
	for (uint32_t i = 0; i < o->nusers; i++) {
		const struct leaf_user *u = &o->users[(likely + i) % o->nusers];

		if (str_eq(u->name, like->name))
			return (str_eq(u->password, like->password) &&
			    str_eq(u->account, like->account));
	}
	return (false);
}

/* NULL: nothing has changed that may not. */
static const char *
changed_field(const struct options *old, const struct options *next)
{
	size_t n;
	const struct option_row *r = options_rows(&n);

	for (uint32_t i = 0; i < old->leaf.nusers; i++)
		if (!has_user(&next->leaf, &old->leaf.users[i], i))
			return ("Users");
	if (old->leaf.nusers != next->leaf.nusers)
		return ("Users");
	for (size_t i = 0; i < n; i++)
		if (str_starts(str_of(r[i].name), STR("LeafNode.")) &&
		    option_differs(&r[i], old, next))
			return (r[i].name + strlen("LeafNode."));
	if ((old->leaf_tls != NULL && old->leaf_tls->map) !=
	    (next->leaf_tls != NULL && next->leaf_tls->map))
		return ("TLSMap");
	return (tls_pins_differ(old->leaf_tls, next->leaf_tls) ? "TLSPinnedCerts" : NULL);
}

static int
check_remote(const struct leaf_remote *old, const struct leaf_remote *next, struct err *e)
{
	const struct leaf_field *f;

	for (size_t i = 0; (f = leaf_field(i)) != NULL; i++) {
		struct leaf_value was = leaf_field_get(old, f), is = leaf_field_get(next, f);

		if (f->name == NULL || (was.number == is.number && str_eq(was.text, is.text)))
			continue;
		if (strcmp(f->name, "Proxy") == 0)
			return (err_set(e, "field \"Proxy\": only the proxy TLS configuration can be "
					   "changed"));
		if (f->type == LEAF_BOOL)
			return (err_set(e, "field \"%s\": old=%s, new=%s", f->name, truth(was.number),
			    truth(is.number)));
		return (err_set(e, "field \"%s\" changed", f->name));
	}
	return (0);
}

int
leaf_check_reload(const struct options *old, const struct options *next, struct err *e)
{
	const char *field = changed_field(old, next);
	char name[LEAF_NAME_MAX];

	if (field != NULL)
		return (err_set(e, NOT_RELOADED ": field \"%s\" changed", field));
	if (old->jetstream && next->jetstream &&
	    (old->js_cluster_size > 0) != (next->js_cluster_size > 0))
		return (err_set(e, NOT_RELOADED ": JetStream would join or leave its hub's cluster"));
	for (uint32_t i = 0; i < next->leaf.nremotes; i++) {
		const struct leaf_remote *r = &next->leaf.remotes[i];
		const struct leaf_remote *was = leaf_options_find(&old->leaf, r);

		if (was != NULL && check_remote(was, r, e) != 0)
			return (err_wrap(e, NOT_RELOADED ": remote %s", leaf_remote_name(r, name)));
	}
	return (0);
}

void
leaf_log_reload(const struct options *old, const struct options *next)
{
	char name[LEAF_NAME_MAX];

	if (strcmp(old->leaf_compression, next->leaf_compression) != 0)
		log_info("Reloaded: LeafNode Compression value is: %s", next->leaf_compression);
	for (uint32_t i = 0; i < old->leaf.nremotes; i++) {
		const struct leaf_remote *was = &old->leaf.remotes[i];
		const struct leaf_remote *r = leaf_options_find(&next->leaf, was);

		leaf_remote_name(was, name);
		if (r == NULL)
			log_info("Reloaded: LeafNode Remote %s removed", name);
		if (r != NULL && r->disabled != was->disabled)
			log_info("Reloaded: LeafNode Remote %s Disabled value is: %s", name,
			    truth(r->disabled));
		if (r != NULL && !str_eq(r->compression, was->compression))
			log_info("Reloaded: LeafNode Remote %s Compression value is: %s", name,
			    r->compression.p);
	}
}
