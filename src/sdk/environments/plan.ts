// Turns the `environment` that users write into layers. It finds every mistake that it can before any upload.

import { existsSync } from "node:fs";
import { basename, resolve } from "node:path";
import { checkNames } from "../../options/checker/check-call.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { checkObject, ms } from "../../options/policy-spec.ts";
import type { EnvironmentOptions } from "../../options/policy.ts";
import { listed } from "../../text/format.ts";
import { wrapLine } from "../../text/shell/strict-bash.ts";
import { warnOnce } from "../warn-once.ts";
import { choosesPython, condaLayer } from "./conda.ts";
import { checkExists, checkNoPassword, invalid, type LayerPlan } from "./layer-plan.ts";
import { pythonLayer } from "./python.ts";

/** The user's own command comes last, so that it can use all other layers. @throws SkeinError `invalid`, `too_large` */
export function planLayers(
  options: EnvironmentOptions,
  more: readonly LayerPlan[] = [],
): LayerPlan[] {
  checkEnvironmentNames(options);
  ms(options.timeout, "environment.timeout");
  const conda = texts("conda", [options.conda ?? []].flat());
  const [python] = texts("python", [options.python]);
  const [prepare] = texts("prepare", [options.prepare]);
  const paths = texts("prepareIn", [options.prepareIn ?? []].flat());
  if (prepare === undefined && paths.length > 0) {
    const hint = "Add --prepare COMMAND. To send a file to the task itself, use --in.";
    throw invalid("The environment has prepare inputs, but no prepare command.", hint);
  }
  const base = conda.length === 0 ? [] : [condaLayer(conda)];
  const layers = [
    ...base,
    ...(python === undefined ? [] : [pythonLayer(python, base.some(choosesPython))]),
    ...more,
    ...(prepare === undefined ? [] : [ownLayer(prepare, paths)]),
  ];
  const large = layers.find(({ files }) => files.length > limits.commandFilesMax);
  if (!large) return layers;
  const message = `The layer ${large.name} has ${large.files.length} files, and the limit is ${limits.commandFilesMax}.`;
  throw new SkeinError("too_large", message, { hint: "Specify their directory instead." });
}

/** For a job that uses the cache. The CLI calls this first, to show the warning in its own style. */
export function warnOfUnpinned(layers: readonly LayerPlan[], say?: (text: string) => void): void {
  const loose = layers.flatMap(({ unpinned = [] }) => unpinned);
  if (loose.length === 0) return;
  warnOnce(
    `The cache cannot detect version changes in unpinned packages: ${listed(loose)}. Pin each with NAME==VERSION.`,
    say,
  );
}

export function checkEnvironmentNames(options: EnvironmentOptions | undefined): void {
  checkObject("environment", options, '{ conda: "ffmpeg" }');
  const names = ["conda", "python", "prepare", "prepareIn", "ignoreMtimes", "revision", "timeout"];
  checkNames("environment.", options ?? {}, names);
}

function texts(name: string, given: readonly unknown[]): string[] {
  return given.flatMap((one) => {
    if (one === undefined) return [];
    if (typeof one !== "string" || one.trim() === "")
      throw invalid(
        `The environment's ${name} must be a non-empty string.`,
        "Correct it or remove it.",
      );
    checkNoPassword(one, `The environment's ${name}`);
    return [one];
  });
}

function ownLayer(command: string, paths: readonly string[]): LayerPlan {
  for (const path of paths) checkExists(path);
  const without = [".git", ".npmrc"];
  const files = paths.map((path) => ({ name: basename(resolve(path)), source: { path }, without }));
  const twice = files.find(({ name }, i) => files.findIndex((one) => one.name === name) < i);
  if (twice)
    throw invalid(
      `Two prepare inputs are named ${twice.name}.`,
      "Specify their directories instead.",
    );
  if (/(?<!\\)(?:\||&&)\s*$/.test(command))
    throw invalid("The prepare command is incomplete.", "Do not end it with | or &&.");
  const [, script] = /^\s*(?:(?:ba)?sh +(?:\.\/)?|\.\/)(\w[\w.-]*)(?:[\s/;]|$)/.exec(command) ?? [];
  if (script !== undefined && existsSync(script) && !files.some(({ name }) => name === script)) {
    const hint = `Add --prepare-in ${script}, or prepareIn in the SDK.`;
    throw invalid(
      `The prepare command runs on a worker, which would not have your ${script}.`,
      hint,
    );
  }
  return { name: "prepare", files, prepare: wrapLine(command) };
}
