// The filter of the Jobs screen: a button for each state with its count, the other terms, and their help.

import { useState } from "react";
import type { JobCountsView } from "../../../../src/client/index.ts";
import {
  stateTerm,
  unreplaced,
  type filterFields,
} from "../../../../src/protocol/filter-fields.ts";
import { endStates, jobPhases } from "../../../../src/protocol/model.ts";
import { count } from "../../../../src/text/format.ts";
import { termsOf, typedFilter, valuesOf, without, withoutState } from "../../api/filter.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { State } from "../../ui/states.tsx";
import { useIsHistorical } from "../../api/point-in-time.ts";

const states = [...jobPhases, ...endStates];
const buttonTerms = states.map(stateTerm);
/** These have a button only while a job is in them. */
const rareStates = ["retrying", "held", "parked", "blocked", "open"];

export function JobFilter(props: {
  readonly filter: string;
  readonly setFilter: (filter: string) => void;
  readonly counts: JobCountsView | undefined;
}) {
  const { filter, setFilter, counts } = props;
  const isHistorical = useIsHistorical();
  const numbers: Readonly<Record<string, number>> = {
    ...counts?.states,
    ...counts?.phases,
    failed: failedAmong(filter, counts),
  };
  const chosen = ["state", "phase"].flatMap((name) =>
    valuesOf(filter, name).map((value) => `${name}:${value}`),
  );
  const isChosen = (state: string) => chosen.includes(stateTerm(state));
  const others = termsOf(filter).filter(
    ({ name, not, values }) =>
      not || !values.every((value) => buttonTerms.includes(`${name}:${value}`)),
  );
  const choose = (state: string) => {
    const rest = withoutState(isChosen("failed") ? without(filter, "replaced:false") : filter);
    const next = isChosen(state) ? rest : `${rest} ${stateTerm(state)}`.trim();
    // The list then has as many jobs as the button says.
    const hasReplaced = state === "failed" && numbers[state] !== (counts?.states.failed ?? 0);
    setFilter(hasReplaced && !isChosen(state) ? unreplaced(next) : next);
  };
  // A historical state has no counts, so it has all buttons.
  const hasButton = (state: string) =>
    !rareStates.includes(state) || isHistorical || isChosen(state) || (numbers[state] ?? 0) > 0;
  return (
    <div className="chips job-filter" role="group" aria-label="Filter">
      {states.filter(hasButton).map((state) => (
        <button
          key={state}
          type="button"
          className="chip"
          aria-pressed={isChosen(state)}
          onClick={() => choose(state)}
        >
          <State state={state} />{" "}
          {counts ? <span className="num dim">{count(numbers[state] ?? 0)}</span> : null}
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
      <TermInput onAdd={(terms) => setFilter(`${filter} ${terms}`.trim())} />
      <Help />
      {filter === "" ? null : (
        <button type="button" className="plain" onClick={() => setFilter("")}>
          Clear
        </button>
      )}
    </div>
  );
}

/** A failure that a retry has replaced counts only if the filter asks for it. */
export function failedAmong(filter: string, counts: JobCountsView | undefined): number {
  if (!counts) return 0;
  return unreplaced(filter) === filter ? counts.states.failed : counts.stillFailed;
}

function TermInput({ onAdd }: { readonly onAdd: (terms: string) => void }) {
  const [draft, setDraft] = useState("");
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (draft.trim() !== "") onAdd(typedFilter(draft));
        setDraft("");
      }}
    >
      <input
        aria-label="Add to the filter: an id, a tenant, a label value, or a term such as queue:default"
        placeholder="Id, tenant, label, or queue:mail"
        value={draft}
        onChange={(event) => setDraft(event.target.value)}
      />
    </form>
  );
}

type Example = readonly [term: string, finds: string];

/** The compiler demands an example for each field. */
const examples: Readonly<Record<keyof typeof filterFields.jobs, readonly Example[]>> = {
  search: [["A-1207", "its id, its tenant or a label is exactly this; short for search:A-1207"]],
  label: [
    ["label.*=A-1207", "any label has exactly this value"],
    ["order=A-1207", "this label has this value; short for label.order=A-1207"],
  ],
  state: [["state:ready,retrying", "in one of these states, or state:unfinished"]],
  phase: [["phase:running", "the same as state:running"]],
  replaced: [["replaced:false", "no retry has taken over its work"]],
  retried: [["retried:true", "it has its only retry, as a named job does"]],
  error: [["error:3fa9c2d17b", "failed with this kind of error; click an error to add it"]],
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
          Put a value with spaces or commas in double quotes, and so an id that begins like a field:{" "}
          <code>"task:7"</code>.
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
