// Lets a slot take over the calls that a producer makes in a task, so that a repeated try creates no second job (I24).

import { channels } from "./line-channel.ts";
import type { NamedCalls } from "./named-calls.ts";

interface CallsRequest {
  readonly calls: NamedCalls;
  /** A subscriber sets it. */
  ofTask?: NamedCalls | undefined;
}

const callsChannel = channels?.channel<CallsRequest>("skein.calls");

/** Returns the calls for the code that is being executed. Use them immediately, and only once. */
export function callsInTask(calls: NamedCalls): NamedCalls {
  const request: CallsRequest = { calls };
  callsChannel?.publish(request);
  return request.ofTask ?? calls;
}

/** A process may have several hosted workers, so `adapt` can decline. Returns a function that withdraws the offer. */
export function offerCalls(adapt: (calls: NamedCalls) => NamedCalls | undefined): () => void {
  const offer = (request: CallsRequest) => void (request.ofTask ??= adapt(request.calls));
  callsChannel?.subscribe(offer);
  return () => callsChannel?.unsubscribe(offer);
}
