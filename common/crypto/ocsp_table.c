#include "config.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <time.h>

#include "common/crypto/ocsp_table.h"

static bool
read_time(const ASN1_TIME *t, int64_t *seconds)
{
	struct tm tm;

	if (t == NULL || ASN1_TIME_to_tm(t, &tm) != 1)
		return (false);
	*seconds = timegm(&tm);
	return (true);
}

bool
ocsp_answer_read(OCSP_SINGLERESP *single, struct ocsp_answer *a)
{
	ASN1_GENERALIZEDTIME *from = NULL, *until = NULL;

	a->status = OCSP_single_get0_status(single, NULL, NULL, &from, &until);
	a->next_update = 0;
	return (a->status >= 0 && a->status <= V_OCSP_CERTSTATUS_UNKNOWN &&
	    read_time(from, &a->this_update) &&
	    (until == NULL || read_time(until, &a->next_update)));
}

static bool
read_first_answer(struct str der, struct ocsp_answer *a)
{
	const unsigned char *at = (const unsigned char *)der.p;
	OCSP_RESPONSE *response = d2i_OCSP_RESPONSE(NULL, &at, (long)der.n);
	OCSP_BASICRESP *basic = response == NULL ? NULL : OCSP_response_get1_basic(response);
	bool ok = basic != NULL && ocsp_answer_read(OCSP_resp_get0(basic, 0), a);

	OCSP_BASICRESP_free(basic);
	OCSP_RESPONSE_free(response);
	ERR_clear_error();
	return (ok);
}

static size_t
size_of(const struct ocsp_entry *e)
{
	return (sizeof(*e) + e->der.n);
}

static bool
make_room(struct ocsp_table *t, const struct ocsp_entry *fresh)
{
	uint32_t random;

	memcpy(&random, fresh->fingerprint, sizeof(random));
	while (t->bytes + size_of(fresh) > OCSP_TABLE_BYTES) {
		const struct ocsp_entry *victim = t->entries.at[random % t->entries.count].item;

		if (victim->answer.status == V_OCSP_CERTSTATUS_REVOKED)
			return (false);
		ocsp_table_remove(t, victim->fingerprint);
	}
	return (true);
}

const struct ocsp_entry *
ocsp_table_put(struct ocsp_table *t, const uint8_t *fingerprint, struct str der,
    const struct ocsp_answer *verified)
{
	struct ocsp_answer claimed = { .status = 0 };
	struct ocsp_entry *e;

	if (der.n == 0 || der.n > OCSP_RESPONSE_MAX ||
	    (verified == NULL && !read_first_answer(der, &claimed)) ||
	    (e = malloc(sizeof(*e) + der.n)) == NULL)
		return (NULL);
	*e = (struct ocsp_entry){ .answer = verified == NULL ? claimed : *verified,
		.verified = verified != NULL, .der = { memcpy(e + 1, der.p, der.n), der.n } };
	memcpy(e->fingerprint, fingerprint, sizeof(e->fingerprint));
	ocsp_table_remove(t, e->fingerprint); /* the arguments may point into the old entry */
	if (!make_room(t, e) || name_list_add(&t->entries, ocsp_key(e->fingerprint), e) != 0) {
		free(e);
		return (NULL);
	}
	t->bytes += size_of(e);
	t->by_status[e->answer.status]++;
	return (e);
}

const struct ocsp_entry *
ocsp_table_find(const struct ocsp_table *t, const uint8_t *fingerprint)
{
	return (name_list_find(&t->entries, ocsp_key(fingerprint)));
}

void
ocsp_table_remove(struct ocsp_table *t, const uint8_t *fingerprint)
{
	struct ocsp_entry *e = name_list_find(&t->entries, ocsp_key(fingerprint));

	if (e == NULL)
		return;
	t->bytes -= size_of(e);
	t->by_status[e->answer.status]--;
	name_list_remove(&t->entries, ocsp_key(fingerprint));
	free(e);
}

void
ocsp_table_free(struct ocsp_table *t)
{
	struct ocsp_entry *e;

	NAME_LIST_FOREACH(e, &t->entries)
		free(e);
	name_list_free(&t->entries);
	*t = (struct ocsp_table){ .bytes = 0 };
}
