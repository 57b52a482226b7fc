// Confirms the cancel of all jobs that match a filter. A dry run counts the jobs. If they are few, the master
// acts only if the count is still the same. The count of a flood is never the same twice.

import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { SkeinError, type BulkView } from "../../../../src/client/index.ts";
import { count, plural } from "../../../../src/protocol/text.ts";
import { useAccess } from "../../api/access.ts";
import { client } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { Remarks } from "./remarks.tsx";

/** Up to this many jobs, a person may have looked at each one. */
const fewMax = 100;
export const reason = "cancelled in the dashboard";
/** Filters that mean "all jobs". The master refuses an empty filter, because it may be an oversight. */
export const everything = {
  retry: "state:failed",
  release: "state:parked",
  cancel: "state:unfinished",
};

export function CancelMatching(props: {
  readonly filter: string;
  readonly onClose: (begun: boolean) => void;
}) {
  const { filter, onClose } = props;
  const { mayOperate } = useAccess();
  const bulk = useCancel(filter);
  const { matched, outcome, trouble, differed } = bulk;
  const close = () => onClose(bulk.isBusy || outcome !== undefined);
  return (
    <Dialog title="Cancel" open onClose={close}>
      {outcome ? (
        <Outcome outcome={outcome} />
      ) : (
        <>
          {differed === undefined ? null : <p role="alert">{differed}</p>}
          <p role="status">{matched === undefined ? "Counting …" : cancelQuestion(matched)}</p>
          <p className="dim">
            All {mayOperate ? "" : "your "}jobs that match <code>{filter}</code>
            {bulk.isExact ? "" : ", even if the count changes in the meantime"}
          </p>
        </>
      )}
      <DialogFooter trouble={trouble} hasBegun={outcome !== undefined} onClose={close}>
        {outcome ? null : (
          <button
            type="button"
            className="danger"
            disabled={bulk.isBusy || !matched}
            onClick={() => void bulk.run()}
          >
            {bulk.isBusy ? "Working …" : `Cancel ${plural(matched ?? 0, "job")}`}
          </button>
        )}
      </DialogFooter>
    </Dialog>
  );
}

export function cancelQuestion(jobs: number): string {
  return `Cancel ${plural(jobs, "job")}? Running tasks are stopped, and waiting tasks never start. If a started task has an undo, the undo then runs, and no undo is cancelled. A failed job is left out of bulk retries.`;
}

export function Outcome({ outcome }: { readonly outcome: BulkView }) {
  const failed = outcome.items.filter(({ ok }) => !ok);
  return (
    <>
      <p role="status">
        {count(outcome.done)} done, {count(failed.length)} failed. {outcome.note}
      </p>
      <Remarks remarks={outcome.items} />
    </>
  );
}

function useCancel(filter: string) {
  const [outcome, setOutcome] = useState<BulkView>();
  const [refused, setRefused] = useState<string>();
  const [differed, setDiffered] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const queries = useQueryClient();
  const asked = useQuery({
    queryKey: ["bulk", filter],
    queryFn: () => client.cancelJobs({ filter, dryRun: true }),
    staleTime: Infinity,
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  const matched = asked.data?.matched;
  const isExact = (matched ?? 0) <= fewMax && differed === undefined;
  const run = async () => {
    if (matched === undefined) return;
    setBusy(true);
    setRefused(undefined);
    try {
      // The cancel of a flood also takes the jobs that arrive while the dialog is open.
      const bound = isExact && { expectedCount: matched };
      setOutcome(await client.cancelJobs({ filter, reason, ...bound }));
      await queries.invalidateQueries({ queryKey: ["jobs"] });
    } catch (error) {
      const differs = error instanceof SkeinError && error.code === "count_differs";
      if (differs) {
        setDiffered(error.message);
        await asked.refetch();
      } else setRefused(messageOf(error));
    } finally {
      setBusy(false);
    }
  };
  const trouble = refused ?? (asked.error ? messageOf(asked.error) : undefined);
  return { matched, outcome, trouble, differed, isExact, isBusy, run };
}
