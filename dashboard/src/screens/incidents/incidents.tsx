// The Incidents screen: what went wrong in the last week, and a form that asks for a report on any span.

import { Link } from "@tanstack/react-router";
import type { IncidentView } from "../../../../src/protocol/point-in-time/incident-routes.ts";
import { pastLimits } from "../../../../src/protocol/limits/past.ts";
import { count, duration } from "../../../../src/text/format.ts";
import { useIncidents } from "../../api/incidents.ts";
import { useCli } from "../../ui/cli.tsx";
import { dayAndTime, exactTime, localTimes } from "../../ui/format.ts";
import { Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { SpanForm } from "./span-form.tsx";
import { Prose } from "../../ui/prose.tsx";

export function Incidents() {
  const { data, error } = useIncidents();
  useCli([
    { does: "This list", command: "skein incident list" },
    { does: "A report on the last hour", command: "skein incident --since 1h" },
    { does: "Acknowledge lost batches", command: "skein journal acknowledge" },
  ]);
  return (
    <div className="page">
      <div className="head-line">
        <h1>Incidents</h1>
        {data ? <span className="dim">{count(data.items.length)} in the last week</span> : null}
      </div>
      <SpanForm />
      {error && !data ? <LoadError error={error} what="The incidents" /> : null}
      {!error && !data ? <Loading what="incidents" /> : null}
      {data?.partial === undefined ? null : <p className="partial">{localTimes(data.partial)}</p>}
      {data?.items.length === 0 ? (
        <Empty why="No incidents recorded. An incident begins with an alert that persists, a lost worker or a lost leader." />
      ) : null}
      {data?.items.length ? (
        <ol className="card incidents" aria-label="Incidents">
          {data.items.map((incident) => (
            <Row key={incident.id} incident={incident} />
          ))}
        </ol>
      ) : null}
    </div>
  );
}

/** A table would cut the sentence off, and the sentence is what people read here. */
function Row({ incident }: { readonly incident: IncidentView }) {
  const { id, since, text, findings } = incident;
  const [first = incident, ...others] = findings.slice(0, pastLimits.findingsListed);
  const more = findings.length - pastLimits.findingsListed;
  return (
    <li>
      <time dateTime={since} title={exactTime(since)}>
        {dayAndTime(since)}
      </time>
      <Lasted {...first} />
      <p>
        <Link to="/incidents/$incident" params={{ incident: id }}>
          <Prose text={localTimes(text)} />
        </Link>
        {others.map((finding, at) => (
          <span key={at}>
            <br />
            <Prose text={localTimes(finding.text)} /> <Lasted {...finding} />
          </span>
        ))}
        {more > 0 ? <span className="dim"> The report has {count(more)} more.</span> : null}
      </p>
      <code className="dim">{id}</code>
    </li>
  );
}

export function Lasted({
  since,
  until,
  stopped,
}: Pick<IncidentView, "since" | "until" | "stopped">) {
  const end = until ?? stopped;
  if (end === undefined) return <State state="ongoing" />;
  const ms = Date.parse(end) - Date.parse(since);
  return <span className="dim num">{ms > 0 ? duration(ms) : ""}</span>;
}

function isOngoing({ until, stopped }: Pick<IncidentView, "until" | "stopped">): boolean {
  return until === null && stopped === undefined;
}

/** The Overview's pointer to the newest ongoing incident. */
export function OngoingIncident({ isExplained }: { readonly isExplained: boolean }) {
  const [newest, ...others] = useIncidents().data?.items.filter(isOngoing) ?? [];
  if (!newest) return null;
  const { text } = newest.findings.find(isOngoing) ?? newest;
  return (
    <p className="ongoing">
      <b>An incident has been ongoing since {dayAndTime(newest.since)}.</b>{" "}
      {isExplained ? null : `${localTimes(text)} `}
      <Link to="/incidents/$incident" params={{ incident: newest.id }}>
        Read the report
      </Link>
      {others.length > 0 ? (
        <>
          , or see <Link to="/incidents">{count(others.length)} more</Link>
        </>
      ) : null}
    </p>
  );
}
