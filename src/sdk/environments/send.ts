// Uploads the files of an environment, and says which labels a worker needs to build it.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "../../client/index.ts";
import type { Layer } from "../../protocol/compute/environment.ts";
import { toolLabel, type Tool } from "../../protocol/compute/tools.ts";
import type { CommandFile, Labels } from "../../protocol/model.ts";
import { ms } from "../../options/policy-spec.ts";
import type { EnvironmentOptions } from "../../options/policy.ts";
import { put } from "../data/put.ts";
import { holdsTokens } from "../locate.ts";
import { invalid, type LayerPlan, type PlannedFile } from "./layer-plan.ts";
import { planLayers, warnOfUnpinned } from "./plan.ts";

type SentLayer = Pick<Layer, "name" | "timeoutMs"> & { files: CommandFile[]; prepare?: string[] };

export interface SentEnvironment {
  readonly environment: { layers: SentLayer[]; revision?: string };
  readonly required: Labels;
}

interface Sending {
  /** The layers that the code itself needs. */
  readonly more?: readonly LayerPlan[] | undefined;
  /** Whether the job's results go into the cache. */
  readonly isCached?: boolean;
  /** Bypasses the cache of recent uploads, because a deploy must include a file that was just edited. */
  readonly readsAgain?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** Returns undefined if there is no layer. @throws SkeinError `invalid`, `too_large` */
export async function sendEnvironment(
  client: Client,
  options: EnvironmentOptions = {},
  { more, isCached, readsAgain, signal }: Sending = {},
): Promise<SentEnvironment | undefined> {
  const plans = planLayers(options, more);
  const { revision, ignoreMtimes = false } = options;
  const timeoutMs = ms(options.timeout, "environment.timeout");
  if (plans.length === 0) {
    if ((revision ?? timeoutMs) === undefined) return undefined;
    const hint = "Add --conda, --python or --prepare, or remove the option.";
    throw invalid("The environment has a revision or a timeout, but nothing to build.", hint);
  }
  if (isCached) warnOfUnpinned(plans);
  if (readsAgain) lately.delete(client);
  const layers = await Promise.all(
    plans.map(async ({ name, files, prepare, local }) => ({
      name,
      files: await Promise.all(files.map((file) => send(client, file, { ignoreMtimes, signal }))),
      ...(local && { local }),
      ...(prepare && { prepare: [...prepare], ...(timeoutMs !== undefined && { timeoutMs }) }),
    })),
  );
  const environment = { layers, ...(revision !== undefined && { revision }) };
  return { environment, required: labelsFor(plans) };
}

/** Much less than the hour for which the cluster keeps an unused upload. */
const rememberMs = 60_000;
const lately = new WeakMap<Client, RecentUploads>();

interface RecentUploads {
  readonly at: number;
  /** It applies to all of `files`, because it changes the hash of a folder. */
  readonly ignoreMtimes: boolean;
  readonly files: Map<unknown, Promise<CommandFile>>;
}

type UploadOptions = Pick<RecentUploads, "ignoreMtimes"> & Pick<Sending, "signal">;

/** Many small submits share the uploads of texts and of a bundle's files. Other paths are read each time. */
async function send(
  client: Client,
  file: PlannedFile | CommandFile,
  options: UploadOptions,
): Promise<CommandFile> {
  if ("hash" in file) return file;
  const { ignoreMtimes } = options;
  let known = lately.get(client);
  if (known?.ignoreMtimes !== ignoreMtimes || Math.abs(Date.now() - known.at) > rememberMs)
    lately.set(client, (known = { at: Date.now(), ignoreMtimes, files: new Map() }));
  const key = typeof file.source === "string" ? `${file.name}\n${file.source}` : file;
  const { files } = known;
  const own = () => {
    const sending = upload(client, file, options);
    files.set(key, sending);
    return sending;
  };
  // The other caller may have aborted its upload.
  return files.get(key)?.catch(own) ?? own();
}

async function upload(
  client: Client,
  { name, source, without }: PlannedFile,
  options: UploadOptions,
) {
  // A virtual environment works only where it was made, and can have any name.
  const skipFolder = (path: string) => holdsTokens(path) || existsSync(join(path, "pyvenv.cfg"));
  const {
    hash,
    size,
    encoding,
    mode = 0,
  } = await put(client, source, { ...options, without, skipFolder });
  return { hash, size, encoding, name, ...((mode & 0o100) !== 0 && { executable: true }) };
}

const toolsOfLayers: Readonly<Record<string, Tool>> = { conda: "conda", python: "uv", npm: "npm" };

function labelsFor(plans: readonly LayerPlan[]): Labels {
  const conda = plans.find(({ name }) => name === "conda");
  const bringsUv = conda?.prepare?.some((spec) => /^([\w-]+::)?uv($|[ =<>])/.test(spec));
  const tools = plans.flatMap(({ name }) => toolsOfLayers[name] ?? []);
  const labels = tools.filter((tool) => !(tool === "uv" && bringsUv)).map(toolLabel);
  return Object.fromEntries(labels.map(({ name, value }) => [name, value]));
}
