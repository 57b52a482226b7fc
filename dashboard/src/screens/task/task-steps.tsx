// The steps, waits and events of a task, in the order in which they were recorded.

import { Link } from "@tanstack/react-router";
import type { StepView } from "../../../../src/protocol/apps/step-views.ts";
import { shownInput } from "../../../../src/protocol/data/decode.ts";
import { count, shortId, sizeText, stepNotes } from "../../../../src/protocol/text.ts";
import { useSteps } from "../../api/queries.ts";
import { exactTime } from "../../ui/format.ts";
import { Ago, Card, Name, Trouble } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";

const kinds = { step: "step", sleep: "sleep", event: "event", child: "child job" } as const;
/** The page shows three lines of a value, so it needs no more than this. */
const valueCharsMax = 1_000;

/** Shows nothing for a task without steps. */
export function TaskSteps({ job, task }: { readonly job: string; readonly task: number }) {
  const { data, error } = useSteps(job, task);
  if (error && !data) return <Trouble error={error} what="Its steps" />;
  if (!data || data.items.length === 0) return null;
  return (
    <Card title="Steps" wide note={data.partial ?? count(data.items.length)}>
      <ol className="versions">
        {data.items.map((step) => (
          <Step key={`${step.kind} ${step.name}`} step={step} />
        ))}
      </ol>
    </Card>
  );
}

function Step({ step }: { readonly step: StepView }) {
  const { name, kind, state, ended, until, child, value, stored, unrecorded, error } = step;
  const recorded = value === undefined ? "" : JSON.stringify(value);
  // An event is plain JSON from outside, so what looks like a tag in it is none.
  const json = kind === "event" ? recorded : shownInput(recorded);
  return (
    <li>
      <div className="item-line">
        <b>
          <Name text={name} />
        </b>
        <State state={state} />
        <span className="dim">
          {[kinds[kind], ...stepNotes(step)].join(", ")}
          {ended === null ? null : (
            <>
              , <Ago at={ended} />
            </>
          )}
          {state === "waiting" && until !== undefined ? (
            <>
              , until <time dateTime={until}>{exactTime(until)}</time>
            </>
          ) : null}
        </span>
        {child === undefined ? null : (
          <Link to="/jobs/$job" params={{ job: child }}>
            <code>{shortId(child)}</code>
          </Link>
        )}
      </div>
      {error ? <p className="tone-bad" dir="auto">{`${error.name}: ${error.message}`}</p> : null}
      {json ? <code dir="auto">{json.slice(0, valueCharsMax)}</code> : null}
      {stored ? <p className="note">A stored value of {sizeText(stored.size)}.</p> : null}
      {unrecorded === undefined ? null : (
        <p className="note" dir="auto">
          Its value could not be recorded: {unrecorded}
        </p>
      )}
    </li>
  );
}
