// Confirms a bulk action on all jobs that match a filter. A dry run counts the jobs. If they are few, the master
// acts only if the count is still the same. The count of a flood is never the same twice.

import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { SkeinError, type BulkView } from "../../../../src/client/index.ts";
import { count, plural, shortId } from "../../../../src/protocol/text.ts";
import { useAccess } from "../../api/access.ts";
import { client, untilDone } from "../../api/client.ts";
import { useStatus } from "../../api/queries.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { messageOf } from "../../ui/parts.tsx";

interface Bulk {
  readonly filter: string;
  readonly expectedCount?: number;
  readonly upTo?: number;
  readonly dryRun?: boolean;
}
/** Up to this many jobs, a person may have looked at each one. */
const fewMax = 100;
const does: Readonly<Record<Verb, (bulk: Bulk) => Promise<BulkView>>> = {
  retry: (bulk) => client.retryJobs(bulk, untilDone),
  cancel: (bulk) => client.cancelJobs({ ...bulk, reason: "cancelled in the dashboard" }),
};
/** Filters that mean "all jobs". The master refuses an empty filter, because it may be an oversight. */
export const everything: Readonly<Record<Verb, string>> = {
  retry: "state:failed,cancelled",
  cancel: "state:unfinished",
};

export function ConfirmFilter(props: {
  readonly verb: Verb;
  readonly filter: string;
  readonly onClose: (begun: boolean) => void;
}) {
  const { verb, onClose } = props;
  const filter = props.filter.trim() === "" ? everything[verb] : props.filter;
  const { mayOperate } = useAccess();
  const bulk = useBulk(verb, filter);
  const { matched, skipped, outcome, trouble, differed } = bulk;
  const close = () => onClose(bulk.isBusy || outcome !== undefined);
  const someAsk = useStatus().data?.asks !== undefined && filter !== everything.retry;
  const accepted = (matched ?? 0) - skipped.length;
  const jobs = plural(accepted, "job");
  return (
    <Dialog title={verbNames[verb]} open onClose={close}>
      {outcome ? (
        <Outcome outcome={outcome} />
      ) : (
        <>
          {differed === undefined ? null : <p role="alert">{differed}</p>}
          <p role="status">
            {matched === undefined
              ? "Counting …"
              : verb === "retry"
                ? retryQuestion(accepted, someAsk)
                : `Cancel ${jobs}? Running tasks are stopped, and waiting tasks never start. If a started task has an undo, the undo then runs.`}
          </p>
          <p className="dim">
            All {mayOperate ? "" : "your "}jobs that match <code>{filter}</code>
            {bulk.isExact ? "" : ", even if the count changes in the meantime"}
            {verb === "retry"
              ? ". Jobs that were already retried are included, and will run again."
              : ""}
          </p>
          {skipped.length > 0 ? <Refusals failed={skipped} /> : null}
        </>
      )}
      {trouble === undefined ? null : (
        <p className="trouble" role="alert">
          {trouble}
        </p>
      )}
      <footer>
        <button type="button" onClick={close}>
          {outcome ? "Close" : "Go back"}
        </button>
        {outcome ? null : (
          <button
            type="button"
            className={verb === "cancel" ? "danger" : "primary"}
            disabled={bulk.isBusy || accepted === 0}
            onClick={() => void bulk.run()}
          >
            {bulk.isBusy ? "Working …" : `${verbNames[verb]} ${jobs}`}
          </button>
        )}
      </footer>
    </Dialog>
  );
}

export function retryQuestion(jobs: number, someAsk: boolean): string {
  if (!someAsk) return `Submit ${plural(jobs, "new job")} for the tasks that did not succeed?`;
  return `Retry ${plural(jobs, "job")}? Held tasks run again in their own job. A finished job is retried as a new job.`;
}

function Outcome({ outcome }: { readonly outcome: BulkView }) {
  const failed = outcome.items.filter(({ ok }) => !ok);
  return (
    <>
      <p role="status">
        {count(outcome.done)} done, {count(failed.length)} failed. {outcome.note}
      </p>
      <Refusals failed={failed} />
    </>
  );
}

function Refusals({ failed }: { readonly failed: BulkView["items"] }) {
  return (
    <ul className="outcomes">
      {failed.slice(0, fewMax).map(({ id, message }) => (
        <li key={id}>
          <code>{shortId(id)}</code> {message}
        </li>
      ))}
      {failed.length > fewMax ? <li>and {count(failed.length - fewMax)} more</li> : null}
    </ul>
  );
}

function useBulk(verb: Verb, filter: string) {
  const [outcome, setOutcome] = useState<BulkView>();
  const [refused, setRefused] = useState<string>();
  const [differed, setDiffered] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const queries = useQueryClient();
  const asked = useQuery({
    queryKey: ["bulk", verb, filter],
    queryFn: () => does[verb]({ filter, dryRun: true }),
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
      const upTo = verb === "retry" ? asked.data?.upTo : undefined;
      const bound = isExact ? { expectedCount: matched } : upTo !== undefined && { upTo };
      setOutcome(await does[verb]({ filter, ...bound }));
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
  const skipped = asked.data?.items.filter(({ ok }) => !ok) ?? [];
  return { matched, skipped, outcome, trouble, differed, isExact, isBusy, run };
}

export type Verb = "retry" | "cancel";

export const verbNames: Readonly<Record<Verb, string>> = {
  retry: "Retry",
  cancel: "Cancel",
};
