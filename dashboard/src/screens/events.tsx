// The Events screen: the cluster's timeline, newest first.

import { Link, useNavigate, useSearch } from "@tanstack/react-router";
import type { EventView } from "../../../src/client/index.ts";
import { eventKinds } from "../../../src/protocol/event.ts";
import { shortId } from "../../../src/text/format.ts";
import { useAccess } from "../api/access.ts";
import { filterOption, toggled, valuesOf } from "../api/filter.ts";
import { isRefused } from "../api/lists.ts";
import { usePages } from "../api/pages.ts";
import { useEvents } from "../api/queries.ts";
import { useCli } from "../ui/cli.tsx";
import { clockTime, exactTime } from "../ui/format.ts";
import { Ago, Empty, Loaded, Loading, Name, Owner, Refused, LoadError } from "../ui/parts.tsx";
import { Table, type Column } from "../ui/table.tsx";
import { ServiceLink } from "../ui/service-link.tsx";
import { Prose } from "../ui/prose.tsx";

const kindsOf = (...prefixes: string[]) =>
  eventKinds.filter((kind) => prefixes.some((prefix) => kind.startsWith(prefix)));

/** The event kinds that each filter chip selects. */
const kinds = {
  Jobs: kindsOf("job."),
  Failures: kindsOf("attempt."),
  Apps: kindsOf("app.", "hook."),
  Services: kindsOf("service."),
  Workers: kindsOf("worker."),
  Queues: kindsOf("queue."),
  Masters: kindsOf("master.", "cluster.", "snapshot.", "journal."),
};
const teamKinds = { ...kinds, Audit: kindsOf("user.", "token.") };

export function Events() {
  const { filter = "" } = useSearch({ from: "/events" });
  const navigate = useNavigate();
  const events = useEvents(filter);
  const { rows, total, more } = usePages(events, idOf);
  const isTeam =
    useAccess().person !== undefined || rows.some(({ kind }) => teamKinds.Audit.includes(kind));
  const flag = filterOption(filter);
  useCli([
    { does: "This list", command: `skein events${flag}` },
    { does: "Follow new events", command: `skein events -f${flag}` },
  ]);
  return (
    <div className="page full">
      <div className="head-line">
        <h1>Events</h1>
        {events.data ? <Loaded rows={rows.length} total={total} /> : null}
      </div>
      <Chips filter={filter} isTeam={isTeam} />
      {isRefused(events.error) ? <Refused error={events.error} /> : null}
      {events.error && !events.data && !isRefused(events.error) ? (
        <LoadError error={events.error} what="The events" />
      ) : null}
      {!events.data && !events.error ? <Loading what="events" /> : null}
      {events.data && rows.length === 0 ? (
        <Empty why={filter === "" ? "No events yet." : "No matching events."} />
      ) : null}
      {rows.length > 0 ? (
        <Table
          key={filter}
          label="Events"
          columns={isTeam ? teamColumns : columns}
          rows={rows}
          keyOf={idOf}
          wraps
          onOpen={(event) => {
            const to = linkOf(event);
            if (to !== undefined) void navigate({ to });
          }}
          more={more}
          total={total}
        />
      ) : null}
    </div>
  );
}

function Chips({ filter, isTeam }: { readonly filter: string; readonly isTeam: boolean }) {
  const navigate = useNavigate();
  const chosen = valuesOf(filter, "kind");
  const set = (names: readonly string[], field = "kind") => {
    const next = names.reduce((at, name) => toggled(at, field, name), filter);
    void navigate({ to: "/events", search: next === "" ? {} : { filter: next }, replace: true });
  };
  return (
    <div className="chips" role="group" aria-label="Filter">
      {Object.entries(isTeam ? teamKinds : kinds).map(([name, group]) => (
        <button
          key={name}
          type="button"
          className="chip"
          aria-pressed={group.every((kind) => chosen.includes(kind))}
          onClick={() => set(group)}
        >
          {name}
        </button>
      ))}
      {valuesOf(filter, "by").map((name) => (
        <button
          key={name}
          type="button"
          className="chip on"
          aria-label={`Remove by:${name}`}
          onClick={() => set([name], "by")}
        >
          <bdi>by:{name}</bdi> <span aria-hidden="true">×</span>
        </button>
      ))}
    </div>
  );
}

const idOf = ({ id }: EventView): string => id;

function linkOf({ service, job, worker }: EventView): string | undefined {
  if (service !== undefined) return `/services/${service}`;
  if (job !== undefined) return `/jobs/${job}`;
  return worker === undefined ? undefined : `/workers/${encodeURIComponent(worker)}`;
}

/** Leads to the event's subject, or else to the Overview, as it was after the event's batch. */
function PointInTimeLink({ event }: { readonly event: EventView }) {
  const time = clockTime(event.at);
  const to: string = linkOf(event) ?? (event.queue === undefined ? "/" : "/queues");
  return (
    <Link
      to={to}
      search={{ at: Number.parseInt(event.id, 10) }}
      className="to-moment"
      aria-label={`${time}: show the cluster at this time`}
    >
      {time}
    </Link>
  );
}

/** Full job ids are shortened in the master's sentences. Another column links to the job. */
const longId = /\b[0-9a-f]{16}\b/g;

const signs = { info: "·", warn: "!", bad: "✕" } as const;

const columns: readonly Column<EventView>[] = [
  {
    id: "at",
    head: "When",
    width: "150px",
    cell: (event) => (
      <span className="num" title={exactTime(event.at)}>
        <PointInTimeLink event={event} />{" "}
        <span className="dim">
          <Ago at={event.at} />
        </span>
      </span>
    ),
  },
  {
    id: "kind",
    from: 640,
    head: "Kind",
    width: "140px",
    cell: ({ kind, level }) => (
      <span className={`kind level-${level}`}>
        <span aria-hidden="true">{signs[level]}</span> {kind}
      </span>
    ),
  },
  {
    id: "text",
    head: "What happened",
    width: "minmax(160px, 1fr)",
    cell: ({ text }) => (
      <span className="prose" title={text}>
        <Prose text={text.replaceAll(longId, shortId)} />
      </span>
    ),
  },
  {
    id: "of",
    from: 560,
    head: "Subject",
    width: "110px",
    cell: (event) => {
      const { service, job, worker, queue, master } = event;
      if (service !== undefined) return <ServiceLink name={service} />;
      return job !== undefined ? (
        <Link to="/jobs/$job" params={{ job }}>
          <code>{shortId(job)}</code>
        </Link>
      ) : worker !== undefined ? (
        <Link to="/workers/$worker" params={{ worker }}>
          <Name text={worker} />
        </Link>
      ) : (
        <Name text={queue ?? master ?? ""} />
      );
    },
  },
];

const teamColumns: typeof columns = [
  ...columns,
  {
    id: "by",
    from: 1000,
    head: "By",
    width: "96px",
    cell: ({ by }) =>
      by === undefined ? null : (
        <Link to="/events" search={{ filter: `by:${by}` }}>
          <Owner by={by} />
        </Link>
      ),
  },
];
