// The calls about named jobs, for a connection that is not open yet.

import { capture } from "../../../values/capture.ts";
import { checkList } from "../../../options/checker/plain-json.ts";
import { sendNamed } from "../../../protocol/data/slot-mark.ts";
import { lazyProxy } from "../common/lazy-proxy.ts";
import { handledIfOver } from "./attempt-over.ts";
import type { NamedCalls, JobCalls } from "./slot-sdk.ts";

type UseCalls = <T>(act: (jobs: NamedCalls) => T) => Promise<Awaited<T>>;

/** Returns a handle that passes each call to the handle that `use` provides. */
export function namedProxy(task: string, id: string, use: UseCalls): JobCalls {
  return lazyProxy<JobCalls>({ task, id }, { stream: true }, (act) =>
    use((jobs) => act(jobs.job(task, id))),
  );
}

/** Returns calls that copy their arguments, and then wait for the connection that `open` provides. */
export function namedCallsOver(open: () => Promise<NamedCalls>): NamedCalls {
  return namedCallsBy(
    async <T>(act: (jobs: NamedCalls) => T): Promise<Awaited<T>> => await act(await open()),
  );
}

export function namedCallsBy(use: UseCalls): NamedCalls {
  const own: Omit<NamedCalls, "enqueue"> = {
    enqueueMany: (...given) => handledIfOver(enqueueCopies(use, ...given)),
    job: (task, id) => namedProxy(task, id, use),
    [sendNamed]: (...all) => use((jobs) => jobs[sendNamed](...all)),
  };
  return lazyProxy<NamedCalls>(own, {}, use);
}

/** The jobs may come from a generator that reuses one object. */
async function enqueueCopies(
  use: UseCalls,
  ...[jobs, given]: Parameters<NamedCalls["enqueueMany"]>
) {
  const [copies, options] = [Array.from(checkList(jobs), capture), capture(given)];
  return use((calls) => calls.enqueueMany(copies, options));
}
