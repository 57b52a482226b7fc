// The object that a task gets as `ctx.skein`. It exists before the SDK is loaded, and copies the arguments of each call.

import type { PutSource, SourceOptions } from "../../../files/source.ts";
import type { StoredFile } from "../../../files/stored-file.ts";
import { checkMethods } from "../../../options/checker/check-call.ts";
import { capture, captureInputs } from "../../../values/capture.ts";
import { attemptSignatures, putSource } from "../../../options/context-signatures.ts";
import { removedMembers } from "../../../options/checker/removed-names.ts";
import type { Track } from "../../steps/bursts.ts";
import { lazyProxy, type AtOnce } from "../common/lazy-proxy.ts";
import type { ChildCall } from "./child-names.ts";
import { namedCallsBy } from "./named-proxies.ts";
import { allOutputs, checkedClient, namedCalls, skeinSignatures } from "./slot-sdk.ts";
import type { JobHandle, Skein } from "./slot-sdk.ts";
import { trackCall, trackDeeply, trackOf } from "./tracking.ts";

type Use = <Result>(act: (skein: Skein) => Result) => Promise<Awaited<Result>>;
type TrackedUse = <Result>(
  act: (skein: Skein) => Result,
  method: string,
) => Promise<Awaited<Result>>;

export interface SkeinPorts {
  readonly files: {
    put(source: PutSource, options?: SourceOptions): Promise<StoredFile>;
    kept(name: string): Promise<unknown>;
  };
  /** A replica has no result that could reference a file, so its `put` uploads to the cluster. */
  readonly isReplica: boolean;
  readonly use: Use;
  /** Like `use`, for a call that may create a child. It tracks that call itself. */
  readonly submit: <Result>(
    call: ChildCall,
    act: (skein: Skein) => Result,
  ) => Promise<Awaited<Result>>;
  readonly track: Track;
  /** Makes a call that needs no connection. */
  readonly whileRunning: <T>(act: () => Promise<T>) => Promise<T>;
  /** Called when the task asks for a handle, whose calls can see the end of the attempt. */
  readonly onHandle: () => void;
}

/** `put` is that of the context here. It accepts the options of both. */
const ownSignatures = {
  ...skeinSignatures,
  put: [putSource, { ...attemptSignatures.put[1], signal: true, onProgress: true }],
} as const;

export function skeinProxy(ports: SkeinPorts): Skein {
  const { files, track, submit } = ports;
  const useOf = (subject: string): TrackedUse => {
    const own = trackOf(subject, track);
    return (act, method) => trackDeeply(own, () => ports.use(act), method);
  };
  const whileRunning = <T>(name: string, act: () => Promise<T>) =>
    trackCall(track, () => ports.whileRunning(act), name);
  const put: Skein["put"] = (source, options) =>
    whileRunning("put", () => files.put(capture(source), capture(options)));
  const close = async () => {};
  const own: AtOnce<Skein> & Partial<Skein> = {
    client: clientProxy(useOf("client")),
    job: (id) => handleProxy(id, useOf(id)),
    // A producer tracks its own calls.
    [namedCalls]: namedCallsBy((act) => ports.use((skein) => act(skein[namedCalls]))),
    map: (task, inputs, given) => {
      ports.onHandle();
      const [copies, options] = [captureInputs(inputs), capture(given)];
      return submit({ task, input: copies, options, isMany: true }, (skein) =>
        skein.map(task, copies, options),
      );
    },
    submit: (task, value, given) => {
      ports.onHandle();
      const [input, options] = [capture(value), capture(given)];
      return submit({ task, input, options, isMany: false }, (skein) =>
        skein.submit(task, input, options),
      );
    },
    run: (task, value, given) => {
      const [input, options] = [capture(value), capture(given)];
      return submit({ task, input, options, isMany: false, isAwaited: true }, (skein) =>
        skein.run(task, input, options),
      );
    },
    ...(!ports.isReplica && { put }),
    // The type of a kept value is not checked.
    kept: <Value>(name: string) => whileRunning("kept", () => files.kept(name) as Promise<Value>),
    close,
    [Symbol.asyncDispose]: close,
  };
  Object.defineProperties(own, removedMembers("skein"));
  // The connection checks the calls that are passed on unchanged.
  return lazyProxy<Skein>(checkMethods(own, ownSignatures), {}, useOf("skein"));
}

function clientProxy(use: TrackedUse): Skein["client"] {
  return lazyProxy<Skein["client"]>(
    // Idempotency keys are scoped to the slot, so this client has no id of its own.
    { clientId: "", hasPass: true },
    {
      outcomes: true,
      results: true,
      logs: true,
      events: true,
      payloadStream: true,
      submitGroup: true,
      waitJobs: true,
      taskStream: true,
      namedStream: true,
      followJobs: true,
    },
    (act, method) => use(({ client }) => act(checkedClient(client)), method),
  );
}

function handleProxy<Output>(id: string, use: TrackedUse): JobHandle<Output> {
  return lazyProxy<JobHandle<Output>>(
    { id, isNew: false, outputs: allOutputs(id) },
    { outcomes: true, resultsInOrder: true, progress: true, logs: true, stream: true },
    (act, method) => use((skein) => act(skein.job(id)), method),
  );
}
