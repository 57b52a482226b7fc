// The errors with which a gateway ends a call that no replica has responded to.

import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { count, listed, plural, timeSpan } from "../../text/format.ts";
import type { Call, Replica } from "./call.ts";
import type { NoResend } from "./resend.ts";
import type { Service } from "./service.ts";

const namesShownMax = 20;

export function unknownService(name: string, names: readonly string[]): SkeinError {
  const there =
    names.length === 0
      ? "No services are running."
      : `Available services: ${listed(names, namesShownMax)}.`;
  const message = `No service or function is named ${JSON.stringify(name.slice(0, 128))}. ${there}`;
  return new SkeinError("unknown_service", message);
}

export function serviceRemoved({ entry }: Service): SkeinError {
  return new SkeinError(
    "unknown_service",
    `${entry.name} was removed while this call was waiting.`,
  );
}

/** `busy` are the replicas that would get the call if they had room. */
export function serviceFull({ entry, waitQueue }: Service, busy: readonly Replica[]): SkeinError {
  const { name, replicasMax } = entry;
  const calls = plural(busy[0]?.listing.version.concurrency ?? 0, "call");
  const waiting = `${count(waitQueue.size)} more ${waitQueue.size === 1 ? "is" : "are"} waiting`;
  const state =
    busy.length === 0
      ? `${name} has no ready replica yet`
      : busy.length === 1
        ? `The only replica of ${name} is handling ${calls}`
        : `All ${count(busy.length)} replicas of ${name} are handling ${calls} each`;
  const more = Math.min(limits.replicasMax, 2 * Math.max(1, replicasMax));
  return new SkeinError(
    "service_full",
    `${state}${waitQueue.size > 0 ? `, and ${waiting}` : ""}.`,
    {
      hint: `Allow more replicas: \`skein service set ${name} --replicas 1..${more}\`.`,
      retryAfter: 1,
    },
  );
}

/** `why` may quote a replica's output, so unauthenticated callers do not get it. */
export function serviceDown({ entry, replicas }: Service, { request }: Call): SkeinError {
  const { name, why } = entry;
  const own = replicas.some((one) => one.serves(request.fn))
    ? `This gateway cannot reach any replica of ${name}.`
    : `${name} has no replica that can accept this call.`;
  return new SkeinError("service_down", request.isInsider && why !== "" ? why : own, {
    hint: `\`skein why ${name}\` shows the reason.`,
    retryAfter: 1,
  });
}

export function callBroken({ request }: Call, replica: Replica, reason: NoResend): SkeinError {
  const { service, fn, method } = request;
  const what = fn === undefined ? method : `call to ${fn}`;
  const why = {
    unsafe: "It may have been executed, so it was not retried.",
    large: `Its body is larger than ${limits.resendBytesMax / 1_024} KiB, so it was not retried.`,
    twice: "It had already been retried once.",
    budget: `Too many calls to ${service} are failing, so it was not retried.`,
  }[reason];
  const allow =
    fn === undefined
      ? "If the call is safe to repeat, send it with an Idempotency-Key header."
      : "If the function is safe to repeat, set `retry: { attempts: 2 }`.";
  const message = `${nameOf(service, replica)} exited while handling this ${what}. ${why}`;
  return new SkeinError("call_broken", message, {
    hint: reason === "unsafe" ? allow : logsHint(service),
  });
}

export function badResponse({ request }: Call, replica: Replica, fault: string): SkeinError {
  const message = `The response from ${nameOf(request.service, replica)} is not valid HTTP: ${fault}.`;
  return new SkeinError("call_broken", message, { hint: logsHint(request.service) });
}

export function callTimeout({ request: { service } }: Call, replica: Replica): SkeinError {
  const seconds = replica.listing.version.timeoutMs / 1_000;
  const message = `${nameOf(service, replica)} did not start responding within ${timeSpan(seconds * 1_000)}.`;
  return new SkeinError("call_timeout", message, {
    hint: `Check \`skein logs ${service}\`, or raise the limit: \`skein service set ${service} --timeout ${Math.ceil(seconds * 5)}s\`.`,
  });
}

export function clientStalled(): SkeinError {
  const message = `No request body data was received for ${limits.clientStalledMs / 1_000} s.`;
  return new SkeinError("bad_request", message, { hint: "Resend the complete request." });
}

function nameOf(service: string, replica: Replica): string {
  return `${service}/${replica.listing.entry.task}`;
}

function logsHint(service: string): string {
  return `Check \`skein logs ${service}\`.`;
}
