#include "config.h"

#include "natsd-front/role/peer_image.h"

#include "common/base/log.h"
#include "common/message/front_pause.h"
#include "common/subject/subject.h"
#include "natsd-front/role/interest.h"
#include "natsd-front/role/peer_rules.h"
#include "natsd-front/role/watch.h"

static void
pack_listed(void *out, const struct ring_rec *rec)
{
	image_put_listed(out, &(struct image_listed){ .type = rec->type, .flags = rec->flags, .stamp = rec->stamp,
	    .bytes = { (const char *)rec->data, rec->len } });
}

static void
pack_peer(const struct worker *w, const struct peer *p, struct image_out *out)
{
	uint64_t position;

	image_put_peer(out, &(struct image_peer){ .role = p->role, .worker = w->index,
	    .to_serial = ring_serial(ring_out_ring(p->to)), .from_serial = ring_serial(p->from), .hello_life = p->hello_life,
	    .sent_at = p->sent_at, .dry_runs = p->dry_runs.asked, .cut_type = p->join.open ? p->join.type : 0,
	    .cut = p->join.open ? buf_str(&p->join.parts) : STR_NONE });
	for (unsigned lane = 0; lane < FRAME_LANES; lane++)
		if (p->serials[lane] != 0)
			image_put_serial(out, &(struct image_serial){ p->serials[lane] });
	for (size_t at = 0; answered_next(&p->answered, &at, &position);)
		image_put_answered(out, &(struct image_answered){ position });
	ring_out_each_listed(p->to, pack_listed, out);
}

void
peers_pack(const struct worker *w, struct image_out *out)
{
	for (unsigned i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL && !w->peers[i]->faulty)
			pack_peer(w, w->peers[i], out);
}

bool
peer_is_in_image(const struct local_peer_rings *rings, const struct image_peer *r)
{
	return (rings->to != NULL && rings->from != NULL && ring_serial(rings->to) == r->to_serial &&
	    ring_serial(rings->from) == r->from_serial);
}

int
peer_unpack(struct worker *w, const struct local_peer_rings *rings, const struct image_peer *r, struct err *e)
{
	struct ring_rec cut = { .type = r->cut_type, .flags = RING_FLAG_FRAGMENT, .data = (const uint8_t *)r->cut.p,
		.len = (uint32_t)r->cut.n }, whole;
	unsigned index = (unsigned)peer_index(rings->role);
	struct peer *p = peer_new(index, rings);

	if (p == NULL)
		return (err_set(e, "no memory"));
	w->peers[index] = p;
	w->to_role[index] = p->to;
	ring_out_follow(p->to, &w->stamp);
	p->hello_life = r->hello_life;
	p->sent_at = r->sent_at;
	p->dry_runs.asked = p->dry_runs.answered = r->dry_runs;
	return (r->cut_type == 0 ? 0 : frame_join(&p->join, &cut, &whole, e));
}

int
peer_unpack_part(struct peer *p, const struct image_record *r, struct err *e)
{
	const struct image_listed *l = &r->listed;

	if (r->type == IMAGE_SERIAL) {
		if (r->serial.serial >> FRAME_LANE_SHIFT >= FRAME_LANES)
			return (err_set(e, "there is no such lane"));
		p->serials[r->serial.serial >> FRAME_LANE_SHIFT] = r->serial.serial;
		return (0);
	}
	if (r->type == IMAGE_ANSWERED)
		return (r->answered.position == UINT64_MAX || answered_add(&p->answered, r->answered.position) < 0 ?
		    err_set(e, "it is invalid, or there is no memory") : 0);
	if (ring_out_list(p->to, &(struct ring_rec){ .type = l->type, .flags = l->flags, .stamp = l->stamp,
	    .data = (const uint8_t *)l->bytes.p, .len = (uint32_t)l->bytes.n }) != 0)
		return (err_set(e, "it does not fit the ring, or there is no memory"));
	return (0);
}

int
peer_unpack_interest(struct shared *sh, const struct image_interest *r, struct err *e)
{
	struct account *a = accounts_get(&sh->accounts, r->account);
	int role = peer_index(r->role);

	if (a == NULL || role < 0 || r->worker >= sh->nworkers || !subject_valid(r->subject) || !subject_valid_sub(r->subject) ||
	    (r->queue.n != 0 && !subject_valid(r->queue)))
		return (err_set(e, "it is invalid"));
	if (!peer_rules_sub((unsigned)role, r->account, r->subject)) {
		log_error("natsd-%s may not listen on " STR_FMT, role_name((enum role)r->role), STR_ARG(r->subject));
		return (0);
	}
	if (interest_sub(sh->interest, sh, (unsigned)role, r->worker, r->life, a, r->sid, r->subject, r->queue) != 0)
		return (err_set(e, "no memory"));
	return (0);
}

int
peer_unpack_watch(struct shared *sh, const struct image_watch *r, struct err *e)
{
	struct account *a = accounts_get(&sh->accounts, r->account);

	if (a == NULL || !subject_valid_publish(r->subject))
		return (err_set(e, "it is invalid"));
	return (watch_unpack(sh->watches, a, r) == 0 ? 0 : err_set(e, "no memory"));
}

/* natsd-raft sends its pulses through the first worker.  NULL: this worker has nothing to announce. */
static struct peer *
pulsing_raft(const struct worker *w)
{
	struct peer *p = w->peers[PEER_RAFT];

	return (w->index == 0 && p != NULL && p->state == CTL_PEER_UP && !p->faulty && w->settings->o.js_cluster_size > 0 ? p : NULL);
}

void
peer_announce_pause(struct worker *w)
{
	struct frame_msg m = { .account = ACCOUNT_SYSTEM, .sid = FRONT_PAUSE_SID, .subject = STR(FRONT_PAUSE_SUBJECT) };
	struct peer *p = pulsing_raft(w);

	if (p != NULL)
		(void)frame_send_msg(p->to, &m, &p->pause_at); /* without it, a long pause causes an election */
}

bool
peer_pause_is_announced(struct worker *w)
{
	struct peer *p = pulsing_raft(w);
	struct ring *to;

	if (p == NULL)
		return (true);
	to = ring_out_ring(p->to);
	return ((ring_released(to) > p->pause_at || (ring_out_listed_bytes(p->to) == 0 && ring_used(to) == 0)) && peer_caught_up(p));
}
