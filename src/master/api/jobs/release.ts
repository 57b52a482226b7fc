// POST /v1/jobs:release: lets every version try the parked tasks of many jobs again, as bulk.ts describes (Q31).

import { parkedIn } from "../../../core/parking/parking.ts";
import type { ScannedJob } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import type { BulkView } from "../../../protocol/routes/bulk-view.ts";
import { listed } from "../../../text/format.ts";
import type { Bearer } from "../../access/bearer.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { BulkTry } from "../resends/bulk-try.ts";
import { requireInScope } from "./app-scope.ts";
import { changeAll, fittingJobs, planned, withTenants } from "./bulk.ts";
import { liveStates } from "./filter-terms.ts";
import { readJob } from "./lookup.ts";
import { findOwnJob } from "./owner.ts";

/** A job with several tasks has the phase of the one that is furthest along. */
const eligible = [
  {
    states: liveStates,
    terms: [{ ...fieldIs("phase", "parked"), values: ["parked", "running", "ready"] }],
    where: (job: ScannedJob) => parkedIn(job) > 0,
  },
];

interface Named {
  readonly id: string;
  readonly number: number;
}

export async function handleReleaseJobs(
  context: ApiContext,
  call: Call<"releaseJobs">,
): Promise<BulkView> {
  const { bearer, body } = call;
  const thisTry = new BulkTry(context, call);
  const { fitting, ...rest } = await select(context, call, thisTry);
  if (body.dryRun) return { ...planned(await withTenants(context, fitting)), ...rest };
  const view = await thisTry.changeOnce(fitting, rest.next, (jobs) =>
    changeAll(jobs, ({ number }) => release(context, number, bearer)),
  );
  return { ...view, note: rest.note };
}

async function select(
  context: ApiContext,
  { bearer, body }: Call<"releaseJobs">,
  thisTry: BulkTry,
): Promise<{ readonly fitting: readonly Named[] } & Pick<BulkView, "note" | "upTo" | "next">> {
  const { filter, ids } = body;
  const narrow = <Job extends Named>(jobs: readonly Job[]) =>
    readState(context.master, (state) =>
      jobs.filter(({ number }) => parkedIn(state.jobs.peek(number) ?? { number }) > 0),
    );
  if (filter !== undefined && ids === undefined)
    return fittingJobs(context, bearer, { ...body, filter }, { eligible, narrow }, thisTry);
  if (filter !== undefined || ids === undefined)
    throw new SkeinError("invalid", "Specify either filter or ids.", {
      hint: "To select all parked jobs, use the filter state:unfinished.",
    });
  const found = await Promise.all(ids.map((ref) => findNamed(context, bearer, ref)));
  const named = [...new Map(found.map((job) => [job.number, job])).values()];
  const fitting = await narrow(named);
  await thisTry.begin(fitting.length);
  const others = named.filter((job) => !fitting.includes(job)).map(({ id }) => id);
  return { fitting, note: others.length > 0 ? `Not parked: ${listed(others)}.` : undefined };
}

async function findNamed(context: ApiContext, bearer: Bearer, job: string): Promise<Named> {
  if (bearer.scope) await requireInScope(context, bearer.scope, job);
  const number = await findOwnJob(context, { bearer, params: { job } });
  const idOf = ({ id }: { readonly id: string }) => id;
  return { number, id: await readJob(context, number, idOf, idOf) };
}

async function release({ master }: ApiContext, job: number, actor: Bearer) {
  for (let first: number | undefined = 0; first !== undefined;) {
    const request = { kind: "releaseParked", job, first, actor } as const;
    const answer: { next: number | undefined } = await propose(master, request);
    first = answer.next;
  }
  return {};
}
