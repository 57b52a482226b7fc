// Confirms the release of many parked jobs. A dry run counts them. The count may change meanwhile, because a job that
// is released by mistake is only parked again.

import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { byIds } from "../../../../src/client/bulk-parts.ts";
import { plural } from "../../../../src/protocol/text.ts";
import { client } from "../../api/client.ts";
import { Dialog, DialogFooter } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";
import { Outcome } from "./bulk-filter.tsx";

type Selection = { readonly filter: string } | { readonly ids: readonly string[] };

export function ReleaseDialog(props: {
  readonly selection: Selection;
  readonly onClose: (begun: boolean) => void;
}) {
  const { selection, onClose } = props;
  const queries = useQueryClient();
  const plan = useQuery({
    queryKey: ["bulk release", selection],
    queryFn: () => release(selection, true),
    staleTime: Infinity,
    gcTime: 0,
  });
  const run = useMutation({
    mutationFn: () => release(selection, false),
    onSuccess: () => void queries.invalidateQueries({ queryKey: ["jobs"] }),
  });
  const matched = plan.data?.matched;
  const error = run.error ?? plan.error;
  const close = () => onClose(run.isPending || run.isSuccess);
  return (
    <Dialog title="Release" open onClose={close}>
      {run.data ? (
        <Outcome outcome={run.data} />
      ) : (
        <p role="status">{matched === undefined ? "Counting …" : question(matched)}</p>
      )}
      <DialogFooter
        trouble={error ? messageOf(error) : undefined}
        hasBegun={run.isSuccess}
        onClose={close}
      >
        {run.data ? null : (
          <button
            type="button"
            className="primary"
            disabled={run.isPending || !matched}
            onClick={() => run.mutate()}
          >
            {run.isPending ? "Working …" : `Release ${plural(matched ?? 0, "job")}`}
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
  return `Release ${plural(jobs, "parked job")}? The versions that have refused a job then try it again. That helps only if you have removed the cause, and a new version needs no release.`;
}
