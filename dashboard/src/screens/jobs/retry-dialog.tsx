// Retries the selected jobs, their failed undos first. It shows the plan of a dry run, and acts only on the jobs in it.

import { keepPreviousData, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { recoverySummary } from "../../../../src/client/recovery-text.ts";
import { offersRestart, planRecovery, runRecovery } from "../../../../src/client/recovery.ts";
import type { Recovery, RecoveryChoices, Selection } from "../../../../src/client/recovery.ts";
import { plural } from "../../../../src/protocol/text.ts";
import { useAccess } from "../../api/access.ts";
import { client, untilDone } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { ErrorsToRetry } from "./job-errors.tsx";
import { Remarks, type Remark } from "./remarks.tsx";

const ask = (body: object) => client.retryJobs(body, untilDone);

export function RetryDialog(props: {
  readonly selection: Selection;
  readonly onClose: (begun: boolean) => void;
}) {
  const { selection, onClose } = props;
  const { mayOperate } = useAccess();
  const [choices, setChoices] = useState<RecoveryChoices>({});
  const { plan, isStale, outcome, doing, trouble, run } = useRecovery(selection, choices);
  const shown = outcome ?? plan;
  const close = () => onClose(doing !== undefined || outcome !== undefined);
  const action = plan && actionOf(plan);
  return (
    <Dialog title="Retry" open onClose={close}>
      <p role="status">{doing ?? (shown ? recoverySummary(shown) : trouble ? "" : "Counting …")}</p>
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
      {"filter" in selection && !outcome ? <ErrorsToRetry filter={selection.filter} /> : null}
      {plan && !outcome && ("restartUndone" in choices || offersRestart(plan, choices)) ? (
        <RestartChoice
          isChosen={choices.restartUndone ?? false}
          onChange={setChoices}
          isFixed={doing !== undefined}
        />
      ) : null}
      {shown?.note === undefined ? null : <p className="dim">{shown.note}</p>}
      {shown ? <Remarks remarks={remarksOf(shown)} /> : null}
      <DialogFooter
        trouble={trouble}
        hasBegun={outcome !== undefined || doing !== undefined}
        onClose={close}
      >
        {outcome ? null : (
          <button
            type="button"
            className="primary"
            disabled={doing !== undefined || isStale || !action}
            onClick={() => void run()}
          >
            {doing ? "Working …" : action ? `Retry ${action}` : "Retry"}
          </button>
        )}
      </DialogFooter>
    </Dialog>
  );
}

function useRecovery(selection: Selection, choices: RecoveryChoices) {
  const [outcome, setOutcome] = useState<Recovery>();
  const [doing, setDoing] = useState<string>();
  const [refused, setRefused] = useState<string>();
  const queries = useQueryClient();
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
  const run = async () => {
    if (!plan) return;
    setDoing("Retrying …");
    setRefused(undefined);
    await runRecovery(ask, plan, { onWait }).then(setOutcome, (cause: unknown) =>
      setRefused(messageOf(cause)),
    );
    setDoing(undefined);
    await queries.invalidateQueries({ queryKey: ["jobs"] });
  };
  const trouble = refused ?? (error ? messageOf(error) : undefined);
  return { plan, isStale, outcome, doing, trouble, run };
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
