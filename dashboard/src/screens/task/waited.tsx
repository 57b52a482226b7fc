// What a task waited for before it started (X10). A master rebuilds many points in time for the answer, so the page
// asks only when the user does.

import { useState } from "react";
import { duration } from "../../../../src/text/format.ts";
import { useWaited } from "../../api/queries.ts";
import { Card, Loading, LoadError } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";

export function Waited({ job, task }: { readonly job: string; readonly task: number }) {
  const [isAsked, setAsked] = useState(false);
  const { data, error, isFetching, refetch } = useWaited(job, task, isAsked);
  const waited = data?.waited;
  return (
    <Card title="Before it started" wide>
      <p>
        <button
          type="button"
          onClick={() => (isAsked ? void refetch({ cancelRefetch: false }) : setAsked(true))}
        >
          What did it wait for?
        </button>
      </p>
      {isFetching ? <Loading what="the history" /> : null}
      {error && !isFetching ? <LoadError error={error} what="The wait" /> : null}
      {waited ? (
        <div className="waited" role="status">
          <p className="sentence small">
            {waited.ms > 0 ? `It waited ${duration(waited.ms)}.` : "It did not wait."}
          </p>
          <ul>
            {waited.reasons.map(({ rule, text, ms }) => (
              <li key={`${rule} ${text}`}>
                <span className="share" aria-hidden="true">
                  <span
                    className="bg-block"
                    style={{ width: `${(ms / Math.max(1, waited.ms)) * 100}%` }}
                  />
                </span>
                <b className="num">about {duration(ms)}</b>
                <span dir="auto">
                  <Prose text={text} />
                </span>
              </li>
            ))}
          </ul>
        </div>
      ) : null}
    </Card>
  );
}
