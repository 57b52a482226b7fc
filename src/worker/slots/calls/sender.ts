// Adds the calling job to a request, so that the jobs and schedules which the request creates inherit its tenant (I30).
//
// This happens after the call's key is derived, because that key must stay the same as in releases without inheritance.

import { jobSender, sendNamed } from "../../../protocol/data/slot-mark.ts";
import { checkList } from "../../../options/checker/plain-json.ts";
import { senderFields, type NamedCalls, type SenderFields } from "./slot-sdk.ts";

export function sentBy(sender: SenderFields | undefined, calls: NamedCalls): NamedCalls {
  if (!sender) return calls;
  const own = <Options extends { readonly tenant?: unknown }>(options: Options): Options => ({
    ...options,
    [jobSender]: senderFields(options, sender),
  });
  return {
    enqueue: (task, input, options = {}) => calls.enqueue(task, input, own(options)),
    enqueueMany: (jobs, options) => calls.enqueueMany(withEach(checkList(jobs), own), options),
    job: (task, id) => calls.job(task, id),
    [sendNamed]: ({ withSender, ...request }, ...rest) => {
      if (!withSender || request.body === undefined) return calls[sendNamed](request, ...rest);
      // Parsing the body could round the numbers of an input.
      const fields = JSON.stringify(senderFields(withSender, sender));
      const body = `${request.body.slice(0, -1)},${fields.slice(1)}`;
      return calls[sendNamed]({ ...request, body }, ...rest);
    },
  };
}

/** It is lazy, because the jobs may come from a generator that reuses one object. */
function* withEach<Job>(jobs: Iterable<Job>, change: (job: Job) => Job): Iterable<Job> {
  for (const job of jobs) yield change(job);
}
