// Bulk actions on the selected jobs, with a count before and the failures after. bulk-filter.tsx handles "all
// jobs that match the filter".

import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { count, plural, shortId } from "../../../../src/protocol/text.ts";
import { client, untilDone } from "../../api/client.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { StateLegend } from "../../ui/states.tsx";
import { ConfirmFilter, retryQuestion, verbNames, type Verb } from "./bulk-filter.tsx";
import { shownCounts, type ShownCounts } from "../../../../src/protocol/states/shown-states.ts";

const fits: Readonly<Record<Verb, (job: JobView) => boolean>> = {
  retry: ({ ended, counts, asks }) =>
    ended === null ? asks !== undefined : counts.failed + counts.cancelled > 0,
  cancel: (job) => job.ended === null,
};
const does: Readonly<Record<Verb, (id: string) => Promise<JobView>>> = {
  retry: (id) => client.retryJob(id, { ...untilDone, unlessSuperseded: true }),
  cancel: (id) => client.cancelJob(id, { reason: "cancelled in the dashboard" }),
};

interface Outcome {
  readonly id: string;
  readonly trouble: string | undefined;
}

/** A snapshot of the selection, which later changes to the list do not affect. */
interface Request {
  readonly verb: Verb;
  readonly jobs: readonly JobView[];
  readonly left: number;
}

export function BulkBar(props: {
  readonly chosen: readonly JobView[];
  readonly filter: string;
  readonly total: number;
  readonly onClear: () => void;
}) {
  const { chosen, filter, total, onClear } = props;
  const [all, setAll] = useState(false);
  const [request, setRequest] = useState<Request>();
  const [verb, setVerb] = useState<Verb>();
  const clear = () => {
    setAll(false);
    onClear();
  };
  const ask = (verb: Verb) => {
    const jobs = chosen.filter(fits[verb]);
    setRequest({ verb, jobs, left: chosen.length - jobs.length });
  };
  /** An action that has started keeps running, so the selection is cleared to prevent a repeat. */
  const close = (begun: boolean) => {
    setRequest(undefined);
    setVerb(undefined);
    if (begun) clear();
  };
  return (
    <>
      {chosen.length === 0 && !all ? null : (
        <div className="bulk" role="region" aria-label="Selected jobs">
          <b>
            {all
              ? `All ${plural(total, "job")}${filter === "" ? "" : " that match the filter"} selected`
              : `${plural(chosen.length, "job")} selected`}
          </b>
          {!all && total > chosen.length ? (
            <button type="button" className="plain" onClick={() => setAll(true)}>
              Select all {count(total)} {filter === "" ? "" : "that match the filter"}
            </button>
          ) : null}
          <span className="grow" />
          {all ? (
            (["retry", "cancel"] as const).map((one) => (
              <button key={one} type="button" onClick={() => setVerb(one)}>
                {verbNames[one]} all
              </button>
            ))
          ) : (
            <>
              <VerbButton verb="retry" jobs={chosen} onAsk={ask} />
              <VerbButton verb="cancel" jobs={chosen} onAsk={ask} />
            </>
          )}
          <button type="button" className="plain" onClick={clear}>
            Clear
          </button>
        </div>
      )}
      {request === undefined ? null : <Confirm {...request} onClose={close} />}
      {verb === undefined ? null : <ConfirmFilter verb={verb} filter={filter} onClose={close} />}
    </>
  );
}

function VerbButton(props: {
  readonly verb: Verb;
  readonly jobs: readonly JobView[];
  readonly onAsk: (verb: Verb) => void;
}) {
  const { verb, jobs, onAsk } = props;
  const n = jobs.filter(fits[verb]).length;
  return (
    <button type="button" disabled={n === 0} onClick={() => onAsk(verb)}>
      {verbNames[verb]} {n > 0 ? `(${count(n)})` : ""}
    </button>
  );
}

function Confirm(props: Request & { readonly onClose: (begun: boolean) => void }) {
  const { verb, jobs, left, onClose } = props;
  const [outcomes, setOutcomes] = useState<readonly Outcome[]>();
  const [isBusy, setBusy] = useState(false);
  const queries = useQueryClient();
  const run = async () => {
    setBusy(true);
    setOutcomes(await doAll(verb, jobs));
    setBusy(false);
    await queries.invalidateQueries({ queryKey: ["jobs"] });
  };
  const close = () => onClose(isBusy || outcomes !== undefined);
  const failed = outcomes?.filter(({ trouble }) => trouble !== undefined) ?? [];
  const asking = jobs.reduce((sum, { asks }) => sum + (asks?.tasks ?? 0), 0);
  const question =
    verb === "retry"
      ? retryQuestion(jobs.length, asking > 0)
      : `Cancel ${plural(jobs.length, "job")}? Running tasks are stopped, and waiting tasks never start. If a started task has an undo, the undo then runs.`;
  return (
    <Dialog title={verbNames[verb]} open onClose={close}>
      {outcomes ? (
        <p role="status">
          {count(outcomes.length - failed.length)} done, {count(failed.length)} failed.
        </p>
      ) : (
        <>
          <p>{question}</p>
          <StateLegend counts={summed(jobs)} />
          {left > 0 ? (
            <p className="dim">
              {plural(left, "selected job")} skipped: this action does not apply.
            </p>
          ) : null}
        </>
      )}
      <ul className="outcomes">
        {failed.map(({ id, trouble }) => (
          <li key={id}>
            <code>{shortId(id)}</code> {trouble}
          </li>
        ))}
      </ul>
      <footer>
        <button type="button" onClick={close}>
          {outcomes ? "Close" : "Go back"}
        </button>
        {outcomes ? null : (
          <button
            type="button"
            className={verb === "cancel" ? "danger" : "primary"}
            disabled={isBusy}
            onClick={() => void run()}
          >
            {isBusy ? "Working …" : `${verbNames[verb]} ${plural(jobs.length, "job")}`}
          </button>
        )}
      </footer>
    </Dialog>
  );
}

/** Runs the action on the oldest job first, and collects each outcome. Retries go one at a time, to keep that order. */
async function doAll(verb: Verb, jobs: readonly JobView[]): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const waiting = jobs.toSorted((a, b) => a.number - b.number).map(({ id }) => id);
  const work = async () => {
    for (let id = waiting.shift(); id !== undefined; id = waiting.shift()) {
      const trouble = await does[verb](id).then(() => undefined, messageOf);
      outcomes.push({ id, trouble });
    }
  };
  await Promise.all(Array.from({ length: verb === "retry" ? 1 : 4 }, work));
  return outcomes;
}

function summed(jobs: readonly JobView[]): ShownCounts {
  const sums = new Map<string, number>();
  for (const [state, n] of jobs.flatMap(shownCounts)) sums.set(state, (sums.get(state) ?? 0) + n);
  return [...sums];
}
