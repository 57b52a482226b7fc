// Retries the selected jobs, their failed undos first. It shows the plan of a dry run, and acts only on the jobs in it.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { recoverySummary } from "../../../../src/client/recovery-text.ts";
import { offersRestart, planRecovery, runRecovery } from "../../../../src/client/recovery.ts";
import type { Recovery, RecoveryChoices, Selection } from "../../../../src/client/recovery.ts";
import { plural } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { client, untilDone } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { failureOf } from "../actions/change-buttons.tsx";
import { useSending } from "../actions/sending.ts";
import { ErrorsToRetry } from "./job-errors.tsx";
import { Remarks, type Remark } from "./remarks.tsx";
import { Tenants } from "./tenants.tsx";

const ask = (body: object) => client.retryJobs(body, untilDone);

export function RetryDialog(props: {
  readonly selection: Selection;
  readonly onClose: (begun: boolean) => void;
  /** Names the jobs of a selection by ids. */
  readonly children?: ReactNode;
}) {
  const { selection, onClose, children } = props;
  const { mayOperate } = useAccess();
  const [choices, setChoices] = useState<RecoveryChoices>({});
  const { plan, isStale, outcome, doing, failure, run } = useRecovery(selection, choices);
  const shown = outcome ?? plan;
  const close = () => onClose(doing !== undefined || outcome !== undefined);
  const action = plan && actionOf(plan);
  return (
    <Dialog
      title={`Retry ${"ids" in selection ? "the selected" : "all matching"} jobs`}
      open
      onClose={close}
    >
      <p role="status">{doing ?? (shown ? recoverySummary(shown) : failure ? "" : "Counting …")}</p>
      {outcome ? null : (
        <p className="dim">
          {"filter" in selection ? (
            <>
              This applies to {mayOperate ? "the" : "your"} jobs that match{" "}
              <code>{selection.filter}</code> and have no retry yet.{" "}
            </>
          ) : null}
          A job that resumes keeps its finished steps and its keys.
        </p>
      )}
      {outcome ? null : children}
      {plan && !outcome ? <Tenants jobs={plan.jobs.filter(({ ok }) => ok)} /> : null}
      {"filter" in selection && !outcome ? <ErrorsToRetry filter={selection.filter} /> : null}
      {plan && !outcome && ("restartUndone" in choices || offersRestart(plan, choices)) ? (
        <RestartChoice
          isChosen={choices.restartUndone ?? false}
          onChange={setChoices}
          isFixed={doing !== undefined}
        />
      ) : null}
      {shown?.note === undefined ? null : (
        <p className="dim">
          <Prose text={shown.note} />
        </p>
      )}
      {shown ? <Remarks remarks={remarksOf(shown)} /> : null}
      <DialogFooter
        failure={failure}
        hasBegun={outcome !== undefined || doing !== undefined}
        onClose={close}
      >
        {outcome ? null : (
          <button
            type="button"
            className="primary"
            disabled={doing !== undefined || isStale || !action}
            onClick={run}
          >
            {doing ? "Working …" : action ? `Retry ${action}` : "Retry"}
          </button>
        )}
      </DialogFooter>
    </Dialog>
  );
}

function useRecovery(selection: Selection, choices: RecoveryChoices) {
  const sending = useSending<Recovery>();
  const { outcome, isBusy } = sending;
  const [doing, setDoing] = useState<string>();
  const {
    data: plan,
    error,
    isPlaceholderData: isStale,
  } = useQuery({
    queryKey: ["recovery", selection, choices],
    queryFn: () => planRecovery(ask, selection, choices),
    placeholderData: keepPreviousData,
    staleTime: Infinity,
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  const onWait = (undos: number) =>
    setDoing(
      `Waiting for ${plural(undos, "undo")}. If you reload the page, retry again to continue.`,
    );
  const run = () => {
    if (!plan || isBusy) return;
    setDoing("Retrying …");
    sending.send(() => runRecovery(ask, plan, { onWait }).finally(() => setDoing(undefined)));
  };
  const failure = failureOf(sending) ?? (error ? messageOf(error) : undefined);
  return { plan, isStale, outcome, doing, failure, run };
}

/** For example "2 undos and 5 jobs". It is empty if there is nothing to retry. */
function actionOf({ undos, jobs }: Recovery): string {
  const counts = {
    undo: undos.filter(({ outcome }) => outcome === "planned").length,
    job: jobs.filter(({ ok }) => ok).length,
  };
  return Object.entries(counts)
    .flatMap(([what, n]) => (n > 0 ? plural(n, what) : []))
    .join(" and ");
}

function RestartChoice(props: {
  readonly isChosen: boolean;
  readonly isFixed: boolean;
  readonly onChange: (choices: RecoveryChoices) => void;
}) {
  return (
    <label className="check">
      <input
        type="checkbox"
        checked={props.isChosen}
        disabled={props.isFixed}
        onChange={({ target }) => props.onChange({ restartUndone: target.checked })}
      />
      Start the undone jobs over. All their steps run again, with new keys.
    </label>
  );
}

function remarksOf({ dryRun, undos, jobs }: Recovery): Remark[] {
  const ofUndos = undos.map((undo) => ({ ...undo, id: undo.jobId ?? undo.undoOf, kind: "undo" }));
  const restarts = jobs
    .filter(({ ok, undone }) => dryRun && ok && undone)
    .map(({ id, callerId, tenant }) => ({ id, callerId, tenant, message: "It starts over." }));
  return [...ofUndos, ...jobs, ...restarts];
}
