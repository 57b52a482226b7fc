// The filter of the Jobs screen: a button for each state with its count, the other terms, and their help.

import { useState } from "react";
import type { JobCountsView } from "../../../../src/client/index.ts";
import type { filterFields } from "../../../../src/protocol/filter-fields.ts";
import { jobStates } from "../../../../src/protocol/model.ts";
import { count } from "../../../../src/protocol/text.ts";
import { termsOf, typedFilter, valuesOf, without, withValues } from "../../api/filter.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { State } from "../../ui/states.tsx";

export function JobFilter(props: {
  readonly filter: string;
  readonly setFilter: (filter: string) => void;
  readonly counts: JobCountsView["states"] | undefined;
}) {
  const { filter, setFilter, counts } = props;
  const [draft, setDraft] = useState("");
  const chosen = valuesOf(filter, "state");
  const others = termsOf(filter).filter(
    ({ name, not, values }) => name !== "state" || not || !values.every(hasButton),
  );
  return (
    <div className="chips job-filter" role="group" aria-label="Filter">
      {jobStates.map((state) => (
        <button
          key={state}
          type="button"
          className="chip"
          aria-pressed={chosen.includes(state)}
          onClick={() =>
            setFilter(withValues(filter, "state", chosen.includes(state) ? [] : [state]))
          }
        >
          <State state={state} />{" "}
          {counts ? <span className="num dim">{count(counts[state])}</span> : null}
        </button>
      ))}
      {others.map(({ text }) => (
        <button
          key={text}
          type="button"
          className="chip on"
          aria-label={`Remove ${text}`}
          onClick={() => setFilter(without(filter, text))}
        >
          <bdi>{text}</bdi> <span aria-hidden="true">×</span>
        </button>
      ))}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (draft.trim() !== "") setFilter(`${filter} ${typedFilter(draft)}`.trim());
          setDraft("");
        }}
      >
        <input
          aria-label="Add to the filter: a label value, or a term such as queue:default"
          placeholder="A label’s value, or queue:default"
          value={draft}
          onChange={(event) => setDraft(event.target.value)}
        />
      </form>
      <Help />
      {filter === "" ? null : (
        <button type="button" className="plain" onClick={() => setFilter("")}>
          Clear
        </button>
      )}
    </div>
  );
}

const hasButton = (value: string): boolean => jobStates.some((state) => state === value);

type Example = readonly [term: string, finds: string];

/** The compiler demands an example for each field. */
const examples: Readonly<Record<keyof typeof filterFields.jobs, readonly Example[]>> = {
  label: [
    ["A-1207", "any label has exactly this value; short for label.*=A-1207"],
    ["order=A-1207", "this label has this value; short for label.order=A-1207"],
  ],
  state: [["state:failed,cancelled", "in one of these states, or state:unfinished"]],
  phase: [["phase:delayed", "unfinished, and ready, delayed, running or suspended"]],
  retried: [["retried:false", "not replaced by a retry"]],
  error: [["error:3fa9c2d17b04", "failed with this kind of error; click an error to add it"]],
  queue: [["queue:mail", "in this queue"]],
  task: [["task:email", "of this task"]],
  app: [["app:shop", "the named jobs of this app"]],
  by: [["by:ana", "submitted with this token"]],
  created: [["created>2h", "submitted within the last two hours"]],
  ended: [["ended<2026-11-21", "finished before this day, in UTC"]],
  parent: [["parent:4f2a", "the children of this job"]],
  undoOf: [["undoOf:4f2a", "the undos of this job"]],
  child: [["child:true", "submitted by a task"]],
  asks: [["asks:true", "with held tasks"]],
  callerId: [["callerId:7", "enqueued with this id"]],
  tenant: [["tenant:acme", "of this tenant"]],
  unique: [["unique:backup", "with this unique name"]],
  schedule: [["schedule:nightly", "the runs of this schedule"]],
};

function Help() {
  const [open, setOpen] = useState(false);
  return (
    <>
      <button
        type="button"
        className="chip"
        aria-label="How to filter"
        onClick={() => setOpen(true)}
      >
        ?
      </button>
      <Dialog title="How to filter" open={open} onClose={() => setOpen(false)}>
        <p>
          All terms must match. A comma means “or”, and <code>!</code> before a term means “not”.
          Put a value with spaces or symbols in double quotes.
        </p>
        <dl className="keys">
          {Object.values(examples)
            .flat()
            .map(([term, finds]) => (
              <div key={term}>
                <dt>
                  <code>{term}</code>
                </dt>
                <dd>{finds}</dd>
              </div>
            ))}
        </dl>
      </Dialog>
    </>
  );
}
