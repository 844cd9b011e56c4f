#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/jwt/jwt.h"
#include "common/options/tls_expiry.h"
#include "natsd-front/account/claimed.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page_leafz.h"
#include "natsd-front/monitor/problem/survey.h"
#include "natsd-front/monitor/snapshot_gateways.h"
#include "natsd-front/route/cluster.h"

#define MIB ((uint64_t)1 << 20)

#define PROBLEM_ROW(NAME, cause, severity, alert, minutes, course, sentence, cure) \
	{ cause, sentence, cure, SEVERITY_##severity, COURSE_##course, minutes },
const struct problem_row problem_rows[PROBLEMS] = { PROBLEM_LIST(PROBLEM_ROW) };
#undef PROBLEM_ROW

const char *const severity_names[SEVERITIES] = { "hint", "warning", "critical" };
const char *const state_names[SEVERITIES] = { "ok", "degraded", "unavailable" };

/* ---- findings ---- */

static void
note_many(struct survey *s, enum problem p, uint64_t count, struct str subject, struct str detail)
{
	struct findings *of = &s->of[p];

	of->count += count;
	if (of->n == FINDINGS_MAX)
		of->unlisted += count;
	else if (count > 0)
		of->listed[of->n++] = (struct finding){ arena_str(&s->memory, subject), arena_str(&s->memory, detail), count };
}

static void
note(struct survey *s, enum problem p, struct str subject, struct str detail)
{
	note_many(s, p, 1, subject, detail);
}

static struct str
text_of(struct survey *s, struct json_value object, const char *name)
{
	return (pick_view(pick(object, name), &s->memory));
}

/* ---- this server ---- */

static void
survey_programs(struct survey *s, const struct facts *f)
{
	static const enum role roles[STATUS_ROLES] = { [STATUS_FRONT] = ROLE_FRONT, [PEER_JS] = ROLE_JS,
		[PEER_RAFT] = ROLE_RAFT, [STATUS_KEEPER] = ROLE_KEEPER, [STATUS_LOOKUP] = ROLE_LOOKUP };

	for (unsigned i = 0; i < STATUS_ROLES; i++) {
		struct str program = str_of(role_program(roles[i]));

		if (i != STATUS_LOOKUP && f->roles[i].known && f->roles[i].state != CTL_PEER_UP)
			note(s, PROBLEM_PROCESS_DOWN, program, str_of(f->roles[i].why));
		if ((f->usage.outdated & CTL_CHILDREN & roles[i]) != 0)
			note(s, PROBLEM_OUTDATED, program, STR_NONE);
	}
	if ((f->usage.outdated & ROLE_SUPERVISOR) != 0)
		note(s, PROBLEM_OUTDATED_SUPERVISOR, STR_NONE, STR_NONE);
	if (f->usage.reload_failed)
		note(s, PROBLEM_RELOAD_FAILED, STR_NONE, STR_NONE);
	if (f->usage.gave_up_memory_streams)
		note(s, PROBLEM_MEMORY_GIVEN_UP, STR_NONE, STR_NONE);
}

static bool
is_listed(const struct findings *of, struct str subject)
{
	for (unsigned i = 0; i < of->n; i++)
		if (str_eq(of->listed[i].subject, subject))
			return (true);
	return (false);
}

/* Reports each certificate file once, though several tls blocks may use it. */
static void
survey_certificates(struct survey *s, const struct facts *f)
{
	char when[JWT_TIME_TEXT], detail[JWT_TIME_TEXT + 32];
	struct tls_expiry x;

	for (struct str rest = str_of(f->o->tls_expiries); tls_expiry_next(&rest, &x);) {
		if (x.at_s >= f->now.ns / NS_PER_S || is_listed(&s->of[PROBLEM_CERTIFICATE_EXPIRED], x.file))
			continue;
		(void)snprintf(detail, sizeof(detail), "It was valid until %s.", jwt_time_text(x.at_s, when));
		note(s, PROBLEM_CERTIFICATE_EXPIRED, x.file, str_of(detail));
	}
}

static void
survey_accounts(struct survey *s, const struct facts *f)
{
	for (const struct facts_account *a = f->accounts; a < f->accounts + f->naccounts; a++)
		if (a->claimed != NULL && claimed_expired(a->claimed))
			note(s, PROBLEM_ACCOUNT_EXPIRED, facts_account_tag(a), STR_NONE);
}

static void
survey_space(struct survey *s, const char *what, uint64_t used, int64_t size)
{
	char detail[64];

	if (size <= 0 || used < (uint64_t)(size - size / 10))
		return;
	(void)snprintf(detail, sizeof(detail), "%" PRIu64 " of %" PRIu64 " MiB are used.", used / MIB, (uint64_t)size / MIB);
	note(s, PROBLEM_STORAGE_FULL, str_of(what), str_of(detail));
}

/* The options of the health check by which problems are found.  Unlike /healthz, this check ignores
 * a new stream replica that is still catching up, since the operator need not act on that. */
static struct page_healthz
health_check(const struct facts *f)
{
	return ((struct page_healthz){ .operators_valid = options_operator_mode(f->o), .overlooks_joining = true });
}

static void
survey_health(struct survey *s, const struct facts *f)
{
	struct page_healthz check = health_check(f);
	struct err why;

	if (f->is_lame_duck)
		note(s, PROBLEM_LAME_DUCK, STR_NONE, STR_NONE);
	else if (page_health_check(&check, f, &why) != 0)
		note(s, PROBLEM_UNHEALTHY, STR_NONE, str_of(why.text));
}

/* ---- links ---- */

static bool
have_workers_answered(const struct facts *f)
{
	for (unsigned i = 0; i < f->workers->nparts; i++)
		if (!f->workers->parts[i].done)
			return (false);
	return (f->workers->nparts > 0);
}

static void
survey_links(struct survey *s, const struct facts *f)
{
	const struct snapshot_part *part = &f->workers->parts[ROUTE_WORKER];
	const struct route_gap *gaps = (const void *)part->route_gaps.data;
	struct err why;

	for (size_t i = 0; i < part->route_gaps.len / sizeof(*gaps); i++)
		note(s, PROBLEM_ROUTE_MISSING, str_of(gaps[i].where), STR_NONE);
	for (uint32_t i = 0; part->gateways != NULL && i < part->gateways->nclusters; i++)
		if (strcmp(part->gateways->clusters[i].state, "connected") != 0)
			note(s, PROBLEM_GATEWAY_DOWN, part->gateways->clusters[i].name, STR_NONE);
	for (uint32_t next = 0; page_leaf_next_missing(f, &next, &why);) {
		const struct leaf_remote *r = &f->o->leaf.remotes[next - 1];
		char subject[ERR_TEXT_MAX];

		(void)snprintf(subject, sizeof(subject), "%s of account %s", r->shown_urls.p, r->account.p);
		note(s, PROBLEM_LEAF_MISSING, str_of(subject), STR_NONE);
	}
}

/* ---- JetStream ---- */

static bool
is_routed(const struct facts *f, struct str server)
{
	for (uint32_t i = 0; i < facts_routes(f); i++)
		if (str_eq(str_of(f->workers->parts[ROUTE_WORKER].routes[i].name), server))
			return (true);
	return (false);
}

static void
note_replicas(struct survey *s, enum problem p, uint64_t groups, struct str server)
{
	char detail[64];

	(void)snprintf(detail, sizeof(detail), "That affects %" PRIu64 " Raft group%s of this server.", groups,
	    groups == 1 ? "" : "s");
	note_many(s, p, groups, server, str_of(detail));
}

/* Reports the offline or lagging replicas on one other server.  A server of this cluster without a
 * route counts as offline: that shows a crash long before JetStream notices it. */
static void
survey_peer(struct survey *s, const struct facts *f, struct json_value peer)
{
	struct str name = text_of(s, peer, "name");
	uint64_t sole = pick_u64(peer, "sole_streams");
	char detail[PROBLEM_TEXT_MAX];

	if (!pick_bool(peer, "offline") &&
	    !(pick_bool(peer, "is_local") && have_workers_answered(f) && !is_routed(f, name))) {
		note_replicas(s, PROBLEM_REPLICA_LAGGING, pick_u64(peer, "lagging"), name);
		return;
	}
	note_replicas(s, PROBLEM_REPLICA_OFFLINE, pick_u64(peer, "groups"), name);
	(void)snprintf(detail, sizeof(detail), STR_FMT " has the only copy of %" PRIu64 " stream%s.", STR_ARG(name), sole,
	    sole == 1 ? "" : "s");
	note_many(s, PROBLEM_STREAM_UNREACHABLE, sole, text_of(s, peer, "sole_example"), str_of(detail));
}

/* Whether a problem that natsd-js has reported concerns an expired account.  Such problems are not
 * listed singly: nobody can log in there, and the hint account_expired covers them. */
static bool
is_of_expired_account(struct survey *s, const struct facts *f, struct json_value object)
{
	struct str account = text_of(s, object, "account");

	return (account.n > 0 && facts_has_expired(f, account));
}

static uint64_t
held_up_by_expiry(struct survey *s, const struct facts *f, struct json_value accounts)
{
	struct json_value each;
	uint64_t n = 0;

	for (size_t at = 0; pick_next(accounts, &at, &each);)
		if (is_of_expired_account(s, f, each))
			n += pick_u64(each, "count");
	return (n);
}

/* Adds the problems that natsd-js has reported; natsd-js/trouble.h has the format. */
static void
survey_trouble(struct survey *s, const struct facts *f, struct json_value trouble)
{
	struct json_value found = pick(trouble, "found"), servers = pick(trouble, "servers"), counts = pick(trouble, "counts");
	struct json_value each;

	for (size_t at = 0; pick_next(found, &at, &each);) {
		struct str cause = text_of(s, each, "cause");

		for (enum problem p = 0; p < PROBLEMS; p++)
			if (str_eq(cause, str_of(problem_rows[p].cause)) && !is_of_expired_account(s, f, each))
				note(s, p, text_of(s, each, "subject"), text_of(s, each, "detail"));
	}
	for (enum problem p = 0; p < PROBLEMS; p++) {
		uint64_t all = pick_u64(counts, problem_rows[p].cause);

		if (p == PROBLEM_HELD_UP)
			all -= MIN(all, held_up_by_expiry(s, f, pick(trouble, "held_up")));
		if (all > s->of[p].count) {
			s->of[p].unlisted += all - s->of[p].count;
			s->of[p].count = all;
		}
	}
	for (size_t at = 0; pick_next(servers, &at, &each);)
		survey_peer(s, f, each);
}

static void
survey_fault(struct survey *s, struct json_value fault)
{
	struct str account = text_of(s, fault, "account"), stream = text_of(s, fault, "stream");
	struct str consumer = text_of(s, fault, "consumer");
	char subject[PROBLEM_TEXT_MAX];

	(void)snprintf(subject, sizeof(subject), "'" STR_FMT "%s" STR_FMT "%s" STR_FMT "'", STR_ARG(account),
	    stream.n > 0 ? " > " : "", STR_ARG(stream), consumer.n > 0 ? " > " : "", STR_ARG(consumer));
	note(s, PROBLEM_STREAM_FAULT, str_of(subject), text_of(s, fault, "error"));
}

static void
survey_jetstream(struct survey *s, const struct facts *f)
{
	struct json_value report = js_report(f), stats = pick(report, "stats"), faults = pick(report, "faults"), each;
	struct str index_error = text_of(s, report, "index_error"), evicting = text_of(s, report, "evicting_stream");
	struct str foreign_leader = text_of(s, report, "foreign_meta_leader");
	struct page_healthz check = health_check(f);

	survey_space(s, "max_file_store", pick_u64(stats, "storage"), f->o->js_max_store);
	survey_space(s, "max_memory_store", pick_u64(stats, "memory"), f->o->js_max_memory);
	if (index_error.n > 0)
		note(s, PROBLEM_NO_INDEX, STR_NONE, index_error);
	if (evicting.n > 0)
		note(s, PROBLEM_EARLY_EVICTION, evicting, STR_NONE);
	if (foreign_leader.n > 0)
		note(s, PROBLEM_FOREIGN_CLUSTER, foreign_leader, STR_NONE);
	for (size_t at = 0; pick_next(faults, &at, &each);)
		/* a fault that names no stream is reported as PROBLEM_UNSERVED_DATA instead */
		if (page_health_counts(&check, f, each) && text_of(s, each, "stream").n > 0)
			survey_fault(s, each);
	survey_trouble(s, f, pick(report, "trouble"));
}

/* ---- the whole survey ---- */

void
survey_needs(struct facts_needs *needs)
{
	needs->workers = needs->usage = true;
	needs->what |= SNAPSHOT_LEAFS;
	needs->js.parts |= SURVEY_QUERY;
}

int
survey_take(struct survey *s, const struct facts *f)
{
	survey_health(s, f);
	survey_programs(s, f);
	survey_certificates(s, f);
	survey_accounts(s, f);
	survey_space(s, "the disk", f->usage.disk_bytes - f->usage.disk_free_bytes, (int64_t)f->usage.disk_bytes);
	if (have_workers_answered(f))
		survey_links(s, f);
	if (f->js_report != NULL)
		survey_jetstream(s, f);
	s->is_partial = !have_workers_answered(f) || f->usage.token == 0 || (f->o->jetstream && f->js_report == NULL);
	return (s->memory.failed ? -1 : 0);
}

void
survey_free(struct survey *s)
{
	arena_free(&s->memory);
}

enum severity
survey_worst(const struct survey *s)
{
	enum severity worst = SEVERITY_HINT;

	for (enum problem p = 0; p < PROBLEMS; p++)
		if (s->of[p].count > 0 && problem_rows[p].severity > worst)
			worst = problem_rows[p].severity;
	return (worst);
}

const char *
problem_sentence(enum problem p, struct str subject, char out[PROBLEM_TEXT_MAX])
{
	const char *sentence = problem_rows[p].sentence, *place = strstr(sentence, "{}");

	if (place == NULL)
		(void)snprintf(out, PROBLEM_TEXT_MAX, "%s", sentence);
	else
		(void)snprintf(out, PROBLEM_TEXT_MAX, "%.*s" STR_FMT "%s", (int)(place - sentence), sentence,
		    STR_ARG(subject), place + strlen("{}"));
	return (out);
}
