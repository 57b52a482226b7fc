// The public client, which validates the arguments of its calls. Skein's own code uses the unchecked client, because it
// passes on objects with extra options, and keys state by the client's identity.

import { checked } from "../options/checker/check-call.ts";
import {
  atOnce,
  booleans,
  names,
  orScalar,
  type AnyShape,
  type AnySignatures,
  type Names,
  type Signatures,
} from "../options/checker/signature.ts";
import { isPointInTimeRoute } from "../protocol/point-in-time/as-of.ts";
import type { PresentClient, WrittenMethod } from "./client.ts";
import type { LinesSubmit } from "./job-calls.ts";
import { layouts, type MethodLayout } from "./route-methods.ts";

type Call = (...given: never) => unknown;

/** Returns a view, so that a call which a test replaces on it is also replaced for the connection that owns it. */
export function checkedClient<T extends object>(client: T): T {
  const calls = new WeakMap<Call, Call>();
  const replaced = new Set<string | symbol>();
  return new Proxy(client, {
    get(_, name) {
      const member: Call = Object(client)[name];
      const signature =
        typeof name === "string" && Object.hasOwn(signatures, name) && signatures[name];
      if (!signature || !member || replaced.has(name)) return member;
      if (!calls.has(member)) calls.set(member, checked(`client.${name}`, signature, member));
      return calls.get(member);
    },
    defineProperty(_, name, member) {
      replaced.add(name);
      return Reflect.defineProperty(client, name, member);
    },
  });
}

const call = { ...names("signal", "retryMs"), ...booleans("strong") };
const read = { ...call, at: true } as const;
const waiting = { ...call, waitMs: true } as const;
const ranged = { ...call, range: names("from", "to") };
const page = names("limit", "cursor", "filter", "fields");
/** A master ignores unknown fields here, because the gateway may be newer. */
const gatewayBeat = {
  ...names("incarnation", "n", "uptimeMs", "journalId", "have", "port", "advertise", "listens"),
  ...names("pin", "network", "state"),
  calls: "record",
  progressing: "json",
  services: "record",
} as const;
const linesSubmit = { head: "json", lines: true } as const satisfies Names<LinesSubmit>;
const submitted = (submit: object) => ("head" in submit ? linesSubmit : "json");

const written = {
  abandonTask: ["scalar", "scalar", call],
  acknowledgeLoss: ["scalar", { ...call, ...names("queue"), ...booleans("retries") }],
  attemptSteps: ["json", call],
  cancelJob: ["scalar", "json", call],
  checkUpload: ["json", call],
  createToken: ["json", call],
  enqueue: ["json", call],
  eventList: [{ ...page, ...names("topics", "after", "journal") }, call],
  events: atOnce({ ...call, after: true, topics: "list" }),
  followJobs: atOnce({ ...call, ...names("tenant", "since", "app", "after") }),
  forgetWorker: ["scalar", { ...call, force: "boolean" }],
  gatewayBeat: ["scalar", gatewayBeat, waiting],
  job: ["scalar", { ...read, ...names("waitMs"), ...booleans("deletion", "kept") }],
  keep: ["scalar", "scalar", { ...call, forMs: true, replace: "boolean" }],
  kept: ["scalar", call],
  leave: [call],
  loginCode: [call],
  logs: atOnce("scalar", "scalar", {
    ...call,
    ...names("attempt", "stream", "from", "grep", "tail", "since", "step"),
    ...booleans("follow", "unmasked"),
  }),
  masters: [call],
  nameInfo: ["scalar", call],
  namedStream: atOnce("scalar", "scalar", { ...call, ...names("after", "onEnd") }),
  outcomes: atOnce("scalar", { ...call, ...names("after"), ...booleans("follow", "unlessParked") }),
  part: ["scalar", "scalar", "scalar", { ...call, payloads: "list", first: true }],
  passed: ["data", call],
  pauseSchedule: ["scalar", "json", call],
  payload: ["scalar", ranged],
  payloadStream: atOnce("scalar", ranged),
  putPayload: ["scalar", "data", { ...call, bundle: "boolean" }],
  putSmallPayloads: ["data", call],
  removeName: ["scalar", call],
  removeSchedule: ["scalar", call],
  request: [
    { ...names("method", "path", "body", "key", "waitMs", "callMs", "order"), streams: "boolean" },
    call,
  ],
  results: atOnce("scalar", { ...call, ...names("from"), ...booleans("follow") }),
  retryJob: [
    "scalar",
    {
      ...call,
      ...names("from", "later"),
      ...booleans("fromStart", "again", "force", "unlessSuperseded", "dryRun"),
    },
  ],
  retryTask: ["scalar", "scalar", { ...call, ...booleans("force") }],
  revokeTokens: ["scalar", call],
  runSchedule: ["scalar", "json", call],
  save: ["scalar", "scalar", call],
  saved: [call],
  schedule: ["scalar", read],
  sendNamedEvent: ["data", "scalar", "json", call],
  setSchedule: ["scalar", "json", call],
  smallPayloads: ["data", call],
  steps: ["scalar", { ...call, task: true }],
  submit: [
    submitted,
    {
      ...call,
      ...names("waitMs", "ifClientGone", "step", "requestKey", "traceparent"),
      ...booleans("cancelOnAbort"),
    },
  ],
  submitGroup: atOnce("json", { ...call, ...names("waitMs", "callMs", "step") }),
  taskImage: ["scalar", "scalar", call],
  taskStream: atOnce("scalar", "scalar", { ...call, ...names("after", "onEnd") }),
  tokens: [booleans("all"), call],
  upload: [{ ...names("open", "hash", "size"), ...booleans("once") }, call],
  waitForVersion: ["scalar", "scalar", waiting],
  waitJobs: atOnce(
    {
      jobs: [orScalar({ ...names("job", "pass", "task", "id"), ...booleans("waits") })],
      takeOver: "boolean",
    },
    { ...call, ...names("waitMs", "callMs", "step") },
  ),
  waits: ["scalar", call],
  whatIf: ["json", call],
  why: ["scalar", "scalar", { ...read, waited: "boolean" }],
} as const satisfies Signatures<Pick<PresentClient, WrittenMethod | "gatewayBeat">>;

const signatures: AnySignatures = {
  ...Object.fromEntries([...layouts].map(([name, layout]) => [name, signatureOf(name, layout)])),
  ...written,
};

function signatureOf(name: string, { endpoint, params, input }: MethodLayout): AnyShape[] {
  const shapes: AnyShape[] = params.map(() => "scalar");
  if (input) shapes.push(input === "body" ? "json" : names(...(endpoint.query ?? [])));
  const options = isPointInTimeRoute(name) ? read : call;
  return [...shapes, endpoint.isLongPoll ? { ...options, waitMs: true } : options];
}
