// Prepares the code of a version: the bundle of a module, or a command with a copy of its folder.
//
// A module is never run here, because it may be a server that listens as soon as it is loaded. Its first
// replica finds out what it exports.

import { stat } from "node:fs/promises";
import { parse, resolve } from "node:path";
import { checkProjectDir, type ProjectDir } from "../../files/project-dir.ts";
import type { SourceOptions } from "../../files/source.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { invalid, SkeinError } from "../../protocol/errors.ts";
import type { ServiceChangeInput } from "../../protocol/services/service-routes.ts";
import { bundleFile } from "../bundling/bundle.ts";
import { holdsTokens } from "../locate.ts";
import type { Payloads } from "../submit/uploads.ts";
import type { Client } from "../../client/index.ts";
import type { EnvironmentOptions } from "../../options/policy.ts";
import type { LayerPlan } from "../environments/layer-plan.ts";
import { sendEnvironment } from "../environments/send.ts";
import { packagesHint, packagesOf } from "./packages.ts";

export interface ServedCode {
  readonly code: NonNullable<ServiceChangeInput["code"]>;
  /** It is uploaded only if the cluster lacks it. */
  readonly bundle?: Payloads;
  readonly layers?: readonly LayerPlan[];
  /** Advice on how to make the next deploy's upload smaller. */
  readonly hint?: string | undefined;
}

export interface CommandFolder {
  /** The command runs in a copy of this directory. By default, it runs in an empty one. */
  readonly dir?: string | undefined;
  /** The names of entries to exclude from `dir`, at any depth. */
  readonly exclude?: readonly string[] | undefined;
  /** The paths of the env files in `dir` to send. Any other env file must be excluded. */
  readonly include?: readonly string[] | undefined;
  /** Each worker installs the npm packages of `dir` once, and its node_modules is not sent. */
  readonly npm?: boolean | undefined;
}

type Put = (source: { readonly path: string }, options: SourceOptions) => Promise<FileRef>;

/** The name of a module's service, unless one is given. */
export function nameOfModule(file: string): string {
  return parse(file).name;
}

interface CodeOptions extends CommandFolder {
  readonly environment?: EnvironmentOptions | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly caller: ProjectDir["caller"];
}

/** Uploads what a module or a command needs. A large folder goes last, when all else has been checked. */
export async function sendCode(
  client: Client,
  what: string | readonly string[],
  options: CodeOptions,
  put: Put,
) {
  const { dir, npm, signal } = options;
  if (options.exclude?.length && dir === undefined)
    throw invalid("exclude requires dir.", "Add the directory (--dir), or omit exclude.");
  if (options.include?.length && dir === undefined)
    throw invalid("include (--in) requires dir.", "Add the directory (--dir), or omit it.");
  const packing = dir === undefined ? {} : await checkFolder(dir, options);
  const packages = npm ? [packagesOf(dir && resolve(dir))] : [];
  const module = typeof what === "string" ? await moduleCode(what) : undefined;
  const more = module?.layers ?? packages;
  const sent = await sendEnvironment(client, options.environment, {
    more,
    signal,
    readsAgain: true,
  });
  const { code, bundle, hint } =
    module ?? (await commandCode([what].flat(), options, put, packing));
  const environment = sent && { environment: { ...sent.environment, required: sent.required } };
  return { runs: { code, ...environment }, hint, ...(bundle && { bundle }) };
}

export async function moduleCode(file: string): Promise<ServedCode> {
  const { hash, bytes, layers } = await bundleFile(resolve(file));
  return { code: { kind: "function", bundle: hash }, bundle: new Map([[hash, bytes]]), layers };
}

/** Stores the folder. Equal folders have equal hashes, so deploying one again changes nothing. */
export async function commandCode(
  argv: readonly string[],
  { dir, exclude = [], npm }: CommandFolder,
  put: Put,
  packing: SourceOptions,
): Promise<ServedCode> {
  const code = { kind: "command" as const, argv: [...argv] };
  if (dir === undefined) return { code };
  const { hash, size } = await put({ path: dir }, packing);
  const hint = npm || exclude.includes("node_modules") ? undefined : packagesHint(dir, size);
  return { code: { ...code, files: [{ hash, size, encoding: "tar", name: "." }] }, hint };
}

/** Returns the options with which to pack it. */
export async function checkFolder(dir: string, options: CodeOptions): Promise<SourceOptions> {
  const { exclude = [], include: named = [], npm, caller } = options;
  const stats = await stat(dir).catch(() => undefined);
  if (!stats?.isDirectory()) {
    throw new SkeinError("invalid", `${dir} is not a directory.`, {
      hint: "Specify the directory that contains the program's files.",
    });
  }
  if (holdsTokens(resolve(dir))) {
    throw new SkeinError("invalid", `${dir} contains cluster tokens, so it was not sent.`, {
      hint: "Keep the program's files separate from the cluster's data directory.",
    });
  }
  // A build may have a node_modules of its own further down, as that of Next.js does.
  const packages = npm ? resolve(dir, "node_modules") : undefined;
  const { packing, included } = checkProjectDir({
    dir,
    exclude: [...exclude, ...(npm ? [".npmrc"] : [])],
    named,
    skipFolder: (folder) => folder === packages || holdsTokens(folder),
    caller,
  });
  const other = named.find((path) => !included.includes(path));
  if (other === undefined) return packing;
  throw invalid(
    `${other} is not an env file in ${dir}, or is excluded.`,
    "A service gets only the files in its directory. Correct the path, or omit it.",
  );
}
