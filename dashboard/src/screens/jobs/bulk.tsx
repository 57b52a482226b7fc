// Bulk actions on the selected jobs, with a count before and the failures after. retry-dialog.tsx handles retries,
// release-dialog.tsx releases, and bulk-filter.tsx the cancel of "all jobs that match the filter".

import { useState } from "react";
import { SkeinError, type JobView } from "../../../../src/client/index.ts";
import { count, listed, plural } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { StateLegend } from "../../ui/states.tsx";
import { failureOf } from "../actions/change-buttons.tsx";
import { jobName } from "../actions/objects.ts";
import { isUnknown, useSending } from "../actions/sending.ts";
import { CancelMatching, cancelQuestion, everything, reason } from "./bulk-filter.tsx";
import { ReleaseDialog } from "./release-dialog.tsx";
import { Remarks, type Remark } from "./remarks.tsx";
import { RetryDialog } from "./retry-dialog.tsx";
import { Tenants } from "./tenants.tsx";
import type { ShownCounts } from "../../../../src/display/shown-states.ts";
import { shownCounts } from "../../../../src/display/job-counts.ts";

type Verb = "retry" | "release" | "cancel";

const verbNames: Readonly<Record<Verb, string>> = {
  retry: "Retry",
  release: "Release",
  cancel: "Cancel",
};
const fits: Readonly<Record<Verb, (job: JobView) => boolean>> = {
  retry: ({ ended, counts, asks, cancelledAfterFailure }) =>
    ended === null
      ? asks !== undefined
      : counts.failed + counts.cancelled > 0 && !cancelledAfterFailure,
  release: ({ parked }) => parked !== undefined,
  cancel: ({ ended, state, undoOf, retriedBy, cancelledAfterFailure }) =>
    !undoOf && (ended === null || (state === "failed" && !(retriedBy ?? cancelledAfterFailure))),
};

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
  /** Whether any job in the list is parked. */
  readonly hasParked: boolean;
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
  const verbs: readonly Verb[] = (all ? props.hasParked : chosen.some(fits.release))
    ? ["retry", "release", "cancel"]
    : ["retry", "cancel"];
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
          {verbs.map((one) =>
            all ? (
              <button key={one} type="button" onClick={() => setVerb(one)}>
                {verbNames[one]} all
              </button>
            ) : (
              <VerbButton key={one} verb={one} jobs={chosen} onAsk={ask} />
            ),
          )}
          <button type="button" className="plain" onClick={clear}>
            Clear
          </button>
        </div>
      )}
      {request ? <ChosenDialog {...request} onClose={close} /> : null}
      {verb ? <MatchingDialog verb={verb} filter={filter.trim()} onClose={close} /> : null}
    </>
  );
}

interface Closable {
  readonly onClose: (begun: boolean) => void;
}

function ChosenDialog(props: Request & Closable) {
  if (props.verb === "cancel") return <CancelChosen {...props} />;
  const Confirm = props.verb === "retry" ? RetryDialog : ReleaseDialog;
  return (
    <Confirm selection={{ ids: props.jobs.map(({ id }) => id) }} onClose={props.onClose}>
      <JobNames jobs={props.jobs} />
    </Confirm>
  );
}

function JobNames({ jobs }: Pick<Request, "jobs">) {
  return <p className="dim">{listed(jobs.map(jobName))}</p>;
}

function MatchingDialog(props: { readonly verb: Verb; readonly filter: string } & Closable) {
  const { verb, filter, onClose } = props;
  if (verb === "cancel") return <CancelMatching filter={filter} onClose={onClose} />;
  const Confirm = verb === "retry" ? RetryDialog : ReleaseDialog;
  return <Confirm selection={{ filter: filter || everything[verb] }} onClose={onClose} />;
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

function CancelChosen(props: Request & Closable) {
  const { jobs, left, onClose } = props;
  const sending = useSending<readonly Remark[]>();
  const { outcome: outcomes, isBusy } = sending;
  const run = () => sending.send(() => cancelAll(jobs));
  const hasBegun = isBusy || sending.isInDoubt || outcomes !== undefined;
  const close = () => onClose(hasBegun);
  const failed = outcomes?.filter(({ message }) => message !== undefined) ?? [];
  return (
    <Dialog title="Cancel the selected jobs" open onClose={close}>
      {outcomes ? (
        <p role="status">
          {count(outcomes.length - failed.length)} done, {count(failed.length)} failed.
        </p>
      ) : (
        <>
          <p>{cancelQuestion(jobs.length)}</p>
          <JobNames jobs={jobs} />
          <Tenants jobs={jobs} />
          <StateLegend counts={summed(jobs)} />
          {left > 0 ? (
            <p className="dim">
              {plural(left, "selected job")} skipped: this action does not apply.
            </p>
          ) : null}
        </>
      )}
      <Remarks remarks={outcomes ?? []} />
      <DialogFooter failure={failureOf(sending)} hasBegun={hasBegun} onClose={close}>
        {outcomes ? null : (
          <button type="button" className="danger" disabled={isBusy} onClick={run}>
            {isBusy ? "Working …" : `Cancel ${plural(jobs.length, "job")}`}
          </button>
        )}
      </DialogFooter>
    </Dialog>
  );
}

/** Cancels the oldest job first, and collects each outcome. */
async function cancelAll(jobs: readonly JobView[]): Promise<Remark[]> {
  const outcomes: Remark[] = [];
  const waiting = jobs.toSorted((a, b) => a.number - b.number);
  const work = async () => {
    for (let job = waiting.shift(); job; job = waiting.shift()) {
      const outcome = await cancelUnlessUndo(job).then(
        ({ warnings }) => ({ warnings }),
        (error: unknown) => {
          // "Failed" may be untrue. A cancel is safe to repeat for all jobs.
          if (isUnknown(error)) throw error;
          return { message: messageOf(error) };
        },
      );
      outcomes.push({ id: job.id, ...outcome });
    }
  };
  await Promise.all(Array.from({ length: 4 }, work));
  return outcomes;
}

/** The master takes a cancel by id for a decision about that one job, so it would stop a part of an undo. */
async function cancelUnlessUndo(job: JobView) {
  for (let above = job; above.childOf && above.ended === null;) {
    above = await client.job(above.childOf.job);
    if (above.undoOf)
      throw new SkeinError("conflict", "It is part of an undo.", {
        hint: "Cancel it on its own page.",
      });
  }
  return client.cancelJob(job.id, { reason });
}

function summed(jobs: readonly JobView[]): ShownCounts {
  const sums = new Map<string, number>();
  for (const [state, n] of jobs.flatMap(shownCounts)) sums.set(state, (sums.get(state) ?? 0) + n);
  return [...sums];
}
