#include "config.h"

#include "natsd-js/store/change/residue.h"

#include <sys/param.h>

#include "natsd-js/store/change/small.h"

static uint64_t
quoted_by(const struct stream *s, struct str key, struct str value)
{
	const struct store_options *o = &s->store->options;

	return (o->quotes == NULL ? STORE_QUOTES_ANY : o->quotes(key, value));
}

void
residue_add(struct stream *s, uint64_t seq)
{
	struct residue *r = &s->smalls->residue;

	if (seq == STORE_QUOTES_NONE || r->of_any)
		return;
	r->of_any = seq == STORE_QUOTES_ANY || seqset_add(&r->seqs, seq, seq) != 0;
	if (r->erased.last != 0 && (r->of_any || (seq >= r->erased.first && seq <= r->erased.last)))
		stream_renew_state(s);
}

void
residue_add_small(struct stream *s, struct str key, struct str value)
{
	if (!s->smalls->residue.of_any)
		residue_add(s, quoted_by(s, key, value));
}

void
residue_journal(struct stream *s, uint64_t seq)
{
	struct residue *r = &s->smalls->residue;

	if (seq != STORE_QUOTES_NONE)
		r->wiped = seq == STORE_QUOTES_ANY ? 0 : MIN(r->wiped, seq - 1);
}

void
residue_journal_small(struct stream *s, struct str key, struct str value)
{
	if (s->smalls->residue.wiped > 0)
		residue_journal(s, quoted_by(s, key, value));
}

void
residue_erase(struct stream *s, uint64_t seq)
{
	struct residue *r = &s->smalls->residue;

	r->erased.first = r->erased.last == 0 ? seq : MIN(r->erased.first, seq);
	r->erased.last = MAX(r->erased.last, seq);
	if (r->of_any || seqset_has(&r->seqs, seq))
		stream_renew_state(s);
}

/*
 * Called when a checkpoint takes the stream's changes.  Returns whether the journal must be
 * overwritten, to destroy its copies of erased messages.  Messages up to sequence r->wiped do not
 * need that: an overwrite that covers them was already requested, and no erasure is reported as
 * done before that overwrite ends.
 */
bool
residue_cut(struct stream *s, bool whole, bool erases)
{
	struct residue *r = &s->smalls->residue;
	bool wipes = erases && (r->wiped == 0 || r->erased.last > r->wiped);

	if (wipes)
		r->wiped = s->last_seq;
	if (whole) {
		seqset_free(&r->seqs);
		r->of_any = false;
	}
	r->erased = (struct seqrange){ 0, 0 };
	return (wipes);
}
