// Runs a layer's build as a command in a slot of its own. So its processes end as those of any task do, also when
// the worker is killed.

import type { Layer } from "../../protocol/compute/environment.ts";
import { endReasons, type Labels, type TaskError } from "../../protocol/model.ts";
import { trialJob } from "../health.ts";
import { MaskedOutput, type Secret, SecretMask } from "../secrets/secret-mask.ts";
import type { SlotAttempt } from "../slots/executor.ts";
import type { SlotExecutor } from "../slots/parent/process-executor.ts";
import { activate, withoutUserSite } from "./layer-files.ts";
import { downloadsOf, type StoredLayer } from "./layer-store.ts";

export interface BuildOrder {
  /** The first attempt that has asked for the layer. */
  readonly attempt: SlotAttempt;
  readonly layer: Layer;
  readonly folder: string;
  readonly earlier: readonly StoredLayer[];
}

export interface BuildMeans {
  readonly tasks: SlotExecutor;
  readonly secrets: Labels;
  readonly print: (bytes: Uint8Array) => void;
  /** Called when the build has printed or used the CPU. */
  readonly onActive: () => void;
  /** Kills the build. */
  readonly signal: AbortSignal;
}

export interface BuildFailure extends Omit<TaskError, "name"> {
  /** The reason with which the waiting attempts end. */
  readonly code: number;
}

/**
 * These end reasons do not mean that the layer is faulty. They are forwarded, because the leader handles each of them.
 */
const passedOn: number[] = [endReasons.noInput, endReasons.payloadGone, endReasons.drained].map(
  ({ code }) => code,
);

/** A shorter value is a switch such as 1, and masking it would garble the output. */
const secretCharsMin = 4;

export function buildFailure(message: string): BuildFailure {
  return { code: endReasons.noEnvironment.code, message };
}

/** Resolves when no process of the build is left. */
export function runBuild(order: BuildOrder, means: BuildMeans): Promise<BuildFailure | undefined> {
  const { tasks, secrets, print, signal } = means;
  const { sandbox, isLeaving } = tasks.support;
  const given = attemptOf(order, secrets);
  const mask = maskOf(secrets);
  const output = new MaskedOutput(
    () => mask,
    (_, bytes) => print(bytes),
  );
  return new Promise((resolve) => {
    signal.throwIfAborted();
    let ended: { readonly failure: BuildFailure | undefined } | undefined;
    let isInterrupted = false;
    const stop = () => slot.stop(true);
    const slot = tasks.startBuild(
      given.job,
      {
        onReady: () => slot.give([given]),
        onOutcomes: ([item]) => {
          if (item?.code) ended = { failure: failureOf(item.code, item.value) };
          else if (item) ended = { failure: isInterrupted ? interruption(isLeaving()) : undefined };
          stop();
        },
        // A script may catch the signal, and exit with 0 in the middle of its work.
        onInterrupted: () => void (isInterrupted = true),
        onDropped: () => {},
        onStarted: () => {},
        onProgress: () => {},
        onActive: means.onActive,
        onExit: (reason) => {
          signal.removeEventListener("abort", stop);
          output.flush();
          resolve(ended ? ended.failure : buildFailure(`its slot exited: ${reason}`));
        },
      },
      {
        sandbox: sandbox && { ...sandbox, writable: [order.folder, downloadsOf(order.folder)] },
        environmentOf: () => activate(order.earlier),
        codeOf: async () => ({ ...given.job.code, isBuild: true }),
        openTaskTokens: async () => undefined,
        divert: (stream, bytes) => output.push(stream, bytes),
      },
    );
    signal.addEventListener("abort", stop);
  });
}

/** Every variable of --prepare-env counts as a secret, whatever its name. */
function maskOf(variables: Labels): SecretMask {
  const secrets = Object.entries(variables).flatMap(([name, value]) =>
    // Installers may print the password from a URL on its own, so it is masked separately.
    [value, /\/\/[^/:@]*:([^/]+)@/.exec(value)?.[1] ?? ""].map((text): Secret => [name, text]),
  );
  return new SecretMask(secrets.filter(([, text]) => text.length >= secretCharsMin));
}

function attemptOf(
  { attempt: { job, task, attempt }, layer, folder }: BuildOrder,
  secrets: Labels,
) {
  const { prepare: argv = ["/bin/sh", "-c", ":"] } = layer;
  const files = layer.files.map((file) => ({ ...file, shared: false }));
  // Otherwise pip would skip a package that it finds in the worker's home, where tasks do not look.
  const own = layer.name === "conda" && withoutUserSite;
  const env = { ...secrets, ...own, SKEIN_LAYER: folder, SKEIN_DOWNLOADS: downloadsOf(folder) };
  const code = { kind: "command", argv, env, stdin: "none", cwd: folder, files } as const;
  const build = { ...trialJob, number: job.number, id: job.id, task: "prepare", code };
  return { job: build, task, attempt, fence: 0, input: Buffer.from("null") };
}

function interruption(isLeaving: boolean): BuildFailure {
  const { code } = isLeaving ? endReasons.drained : endReasons.noEnvironment;
  return { code, message: "it was interrupted by a signal" };
}

function failureOf(code: number, value: Uint8Array): BuildFailure {
  // The slot wrote this text. Its tail is left out, because it is not masked.
  const { message, hash } = JSON.parse(Buffer.from(value).toString()) as TaskError;
  return passedOn.includes(code) ? { code, message, ...(hash && { hash }) } : buildFailure(message);
}
