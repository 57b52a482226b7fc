// Connects the step engine to the cluster: an attempt's records, its stored values and its invoked children.

import { SkeinError } from "../../../protocol/errors.ts";
import { deferUnusable } from "../../../values/unusable.ts";
import type { StepPort } from "../../steps/step-port.ts";
import { StoredValues, type Downloads } from "../../steps/stored-values.ts";
import { ValueCache } from "../../steps/value-cache.ts";
import { load, type Skein, type StepLink } from "../calls/slot-sdk.ts";
import { parkingLevel } from "../common/deferred-refusal.ts";
import type { AttemptFiles } from "./slot-files.ts";
import { isRecordingStalled } from "./slot-stalls.ts";

interface StepPortOptions {
  readonly scope: { readonly valueBytesMax: number };
  readonly files: AttemptFiles;
  readonly featureLevel?: number | undefined;
  readonly mayBeRetry?: boolean;
}

/** The attempt's connection, which `SlotSkein` owns. */
interface ClusterCalls extends Pick<Required<StepPort>, "exchange" | "pass"> {
  onLink<T>(act: (link: StepLink) => Promise<T>): Promise<T>;
  useForInvoke<Result>(act: (skein: Skein) => Result): Promise<Awaited<Result>>;
  /** Reports `what` as the reason if the wait stalls the attempt. */
  stalled<T>(wait: Promise<T>, what: string, isRecording?: boolean): Promise<T>;
  /** Whether an open link cannot record a step now. */
  isBlocked(): boolean;
  /** Keeps a child's failure from being made final when the task continues. */
  forgetFailure(child: string): void;
}

const valueCache = new ValueCache();

export function stepPortOf(options: StepPortOptions, cluster: ClusterCalls): StepPort {
  const { scope } = options;
  const values = new StoredValues(valueCache, downloadsOf(options.files, cluster));
  const store = async (
    jsons: readonly string[],
    name: string,
    upload: (link: StepLink) => Promise<string>,
  ) => {
    if (jsons.some((json) => Buffer.byteLength(json) > scope.valueBytesMax)) {
      const message = `The value of step ${JSON.stringify(name)} exceeds ${scope.valueBytesMax} bytes as JSON.`;
      throw new SkeinError("too_large", message);
    }
    return cluster.stalled(cluster.onLink(upload), "a step's value is waiting to be stored", true);
  };
  return {
    exchange: cluster.exchange,
    store: async (json, name) => {
      const line = await store([json], name, (link) => link.store(json, name));
      values.noteWritten(line, json);
      return line;
    },
    storeParts: (jsons, name) => store(jsons, name, (link) => link.storeParts(jsons, name)),
    isCapped: async () => {
      if ((options.featureLevel ?? 0) >= parkingLevel) return false;
      const level = cluster.onLink((link) => link.featureLevel());
      const what = "it is waiting for the cluster's feature level";
      return ((await cluster.stalled(level, what)) ?? 0) < parkingLevel;
    },
    load: (line, following) => values.load(line, following),
    submit: (invocation) =>
      cluster.useForInvoke(async (skein) => {
        const { submitInvoked } = await load.invoke();
        return submitInvoked(skein, invocation);
      }),
    results: (child, isSettled = false) => {
      const results = cluster.useForInvoke(async (skein) => {
        const { invokedResults } = await load.invoke();
        return invokedResults(skein, child, { whole: options.mayBeRetry === true, isSettled });
      });
      const readable = results.catch((error: unknown) => {
        // The step of the invoke records this failure.
        cluster.forgetFailure(child);
        return [deferUnusable(error)];
      });
      return cluster.stalled(readable, "it is waiting for a finished child's results");
    },
    pass: cluster.pass,
    ready: () => {
      if (!cluster.isBlocked() && !isRecordingStalled()) return undefined;
      const ready = cluster.onLink((link) => link.ready());
      return cluster.stalled(ready, "its next step is waiting until it can be recorded");
    },
  };
}

function downloadsOf(files: AttemptFiles, cluster: ClusterCalls): Downloads {
  const what = "it is waiting for a step's stored value";
  return {
    one: (stored) => {
      const file = files.makeFile({ ...stored, encoding: "json", name: "step" });
      return cluster.stalled(file.text(), what);
    },
    many: (all) => {
      const found = cluster.onLink((link) => link.loadSmall(all.map(({ hash }) => hash)));
      // Each value is then loaded alone, with the usual retries and errors.
      return cluster.stalled(found, what).catch(() => new Map());
    },
  };
}
