// Confirms the release of many parked jobs. A dry run counts them. The count may change meanwhile, because a job that
// is released by mistake is only parked again.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { byIds } from "../../../../src/client/bulk-parts.ts";
import type { BulkView } from "../../../../src/client/index.ts";
import { plural } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { failureOf } from "../actions/change-buttons.tsx";
import { useSending } from "../actions/sending.ts";
import { Outcome } from "./bulk-filter.tsx";
import { Tenants } from "./tenants.tsx";

type Selection = { readonly filter: string } | { readonly ids: readonly string[] };

export function ReleaseDialog(props: {
  readonly selection: Selection;
  readonly onClose: (begun: boolean) => void;
  /** Names the jobs of a selection by ids. */
  readonly children?: ReactNode;
}) {
  const { selection, onClose, children } = props;
  const plan = useQuery({
    queryKey: ["bulk release", selection],
    queryFn: () => release(selection, true),
    staleTime: Infinity,
    gcTime: 0,
  });
  const sending = useSending<BulkView>();
  const { outcome, isBusy } = sending;
  const matched = plan.data?.matched;
  const hasBegun = isBusy || sending.isInDoubt || outcome !== undefined;
  const close = () => onClose(hasBegun);
  const which = "ids" in selection ? "the selected" : "all matching";
  return (
    <Dialog title={`Release ${which} jobs`} open onClose={close}>
      {outcome ? (
        <Outcome outcome={outcome} />
      ) : (
        <>
          <p role="status">{matched === undefined ? "Counting …" : question(matched)}</p>
          {"filter" in selection ? (
            <p className="dim">
              All parked jobs that match <code>{selection.filter}</code>
            </p>
          ) : (
            children
          )}
          <Tenants jobs={plan.data?.items ?? []} />
        </>
      )}
      <DialogFooter
        failure={failureOf(sending) ?? (plan.error ? messageOf(plan.error) : undefined)}
        hasBegun={hasBegun}
        onClose={close}
      >
        {outcome ? null : (
          <button
            type="button"
            className="primary"
            disabled={isBusy || !matched}
            onClick={() => sending.send(() => release(selection, false))}
          >
            {isBusy ? "Working …" : `Release ${plural(matched ?? 0, "job")}`}
          </button>
        )}
      </DialogFooter>
    </Dialog>
  );
}

function release(selection: Selection, dryRun: boolean) {
  const ask = (body: object) => client.releaseJobs(body);
  return "ids" in selection ? byIds(ask, selection.ids, dryRun) : ask({ ...selection, dryRun });
}

function question(jobs: number): string {
  return `Release ${plural(jobs, "parked job")}? The versions that have refused a job then try it again. That helps only if you have removed the cause or the job is at a limit on steps, and a new version needs no release.`;
}
