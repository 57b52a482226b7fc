// The facts that mostly named jobs have: their app, their caller's id, their tenant, their retry and their waits.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../src/client/index.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { shortId } from "../../../../src/text/format.ts";
import { isMounted } from "../../api/mount.ts";
import { exactTime } from "../../ui/format.ts";
import { Copy, Fact, Name } from "../../ui/parts.tsx";
import { lostCommitsWait } from "../../../../src/display/lost-commits-text.ts";

const waitLabels = {
  sleep: "Suspended in",
  event: "Waiting for event",
  child: "Waiting for child",
};

export function NamedFacts({ job }: { readonly job: JobView }) {
  const { app, callerId, tenant, retriedBy, suspended, cancelledAfterFailure: late } = job;
  return (
    <>
      {app === undefined || isMounted ? null : (
        <Fact name="App">
          <Link to="/apps">
            <Name text={app} />
          </Link>
        </Fact>
      )}
      {callerId === undefined || callerId === job.id ? null : (
        <Fact name="Caller’s id">
          <span className="id">
            <Name text={callerId} />
            <Copy text={callerId} label="Copy the caller’s id" />
          </span>
        </Fact>
      )}
      {tenant === undefined ? null : (
        <Fact name="Tenant">
          <Link to="/jobs" search={{ filter: isTerm("tenant", tenant) }}>
            <Name text={tenant} />
          </Link>
        </Fact>
      )}
      {late === undefined ? null : (
        <Fact name="Cancelled">
          <time dateTime={late.at}>{exactTime(late.at)}</time>, after it had failed
          {late.reason === undefined ? null : (
            <>
              : <Name text={late.reason} />
            </>
          )}
        </Fact>
      )}
      {retriedBy === undefined ? null : (
        <Fact name="Retried by">
          <Link to="/jobs/$job" params={{ job: retriedBy }}>
            <code>{shortId(retriedBy)}</code>
          </Link>
        </Fact>
      )}
      {job.limits ? <Fact name="Waiting for limit">{job.limits.join(", ")}</Fact> : null}
      {suspended?.waits.length === 0 ? <Fact name="Waiting for">{lostCommitsWait}</Fact> : null}
      {suspended?.waits.map(({ name, kind, until, isBackoff, limits }) => (
        <Fact key={name} name={isBackoff ? "Backoff of step" : waitLabels[kind]}>
          <Name text={name} />
          {limits ? `, for limit ${limits.join(", ")}` : null}
          {until === null ? null : (
            <>
              , until <time dateTime={until}>{exactTime(until)}</time>
            </>
          )}
        </Fact>
      ))}
    </>
  );
}
