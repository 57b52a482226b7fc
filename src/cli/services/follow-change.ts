// Sends a change to a service, shows its progress, and reports the result.

import type { Command } from "commander";
import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { ServiceChangeInput } from "../../protocol/services/service-routes.ts";
import type { ServiceChangedView } from "../../protocol/services/service-views.ts";
import { exposureText } from "../../display/service-text.ts";
import { informGateways, routeUrls, sendChange, untilDone } from "../../sdk/services/deploy.ts";
import type { Payloads } from "../../sdk/submit/uploads.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { clusterOptions, jsonOption } from "../invocation/options.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { Quit } from "../text/errors.ts";
import { duration, plural } from "../../text/format.ts";
import { truncate } from "../text/render.ts";
import type { Suggestion } from "../text/wrap.ts";

export interface ChangeOptions extends ClusterOptions {
  readonly detach?: boolean;
}

export interface Change {
  readonly name: string;
  readonly change: ServiceChangeInput;
  readonly bundle?: Payloads;
}

/** Without a terminal, as in CI, the reason for a wait is printed after this long, and then at most this often. */
const noteMs = 5_000;

export function changeOptions(command: Command): Command {
  return clusterOptions(
    jsonOption(command.option("-d, --detach", "do not wait for the change to complete")),
  );
}

export async function followChange(
  client: Client,
  { name, change, ...uploads }: Change,
  options: ChangeOptions,
  cli: Cli,
): Promise<void> {
  const sent = await sendChange(client, name, change, { ...uploads, signal: cli.io.signal });
  if (options.detach) return options.json ? cli.json(sent) : sayDetached(sent, cli);
  const service = await waitFor(client, sent, cli).catch((error: unknown) => {
    throw withFolderHint(error, change);
  });
  cli.progress("Waiting for a gateway");
  const { gateways, warning } = await informGateways(client, service, cli.io.signal);
  cli.progress("");
  const urls = routeUrls(service.routes, gateways);
  if (options.json) cli.json({ ...service, urls });
  else {
    sayDone(service, urls, cli);
    const isNew = change.code !== undefined && service.changed && service.version === 1;
    if (isNew) cli.say(cli.err.dim(`  It runs until you remove it: skein service remove ${name}`));
  }
  const { warn } = cli.err.symbols;
  const exposure = exposureText(service);
  if (exposure !== undefined) cli.say(`${warn} ${exposure}`);
  if (warning === undefined) return;
  const start: Suggestion[] =
    gateways.length === 0 ? [["if none is running", "skein gateway"]] : [];
  cli.sayNext(`${warn} ${warning}`, ...start);
}

function sayDetached({ name, version, changed }: ServiceChangedView, cli: Cli): void {
  const text = changed
    ? `${name} v${version} is being deployed.`
    : `No changes from ${name} v${version}.`;
  cli.sayNext(text, ["state", `skein why ${name}`], ["output", `skein logs ${name} -f`]);
}

/** Ctrl-C only stops waiting. A rollback must be requested explicitly, because the deploy may be half done. */
async function waitFor(
  client: Client,
  sent: ServiceChangedView,
  cli: Cli,
): Promise<ServiceChangedView> {
  const stop = new AbortController();
  const restore = cli.io.onInterrupt(() => stop.abort(new Quit(exitCodes.interrupted)));
  const signal = AbortSignal.any([stop.signal, cli.io.signal]);
  try {
    return await untilDone(client, sent, { signal, onProgress: progressOf(cli) });
  } catch (error) {
    if (stop.signal.aborted) reportStillRunning(sent, cli);
    throw error;
  } finally {
    restore();
  }
}

function progressOf(cli: Cli): (service: ServiceChangedView) => void {
  const began = cli.io.now();
  let noted = { verdict: "", at: began };
  return ({ verdict }) => {
    const now = cli.io.now();
    if (cli.canShowProgress) {
      const spent = now - began < 1_000 ? "" : `${duration(now - began)}: `;
      // The terminal echoes Ctrl-C as "^C". If that made the line wrap, it could not be erased.
      return cli.progress(truncate(spent + verdict, cli.err.width - 3, cli.err));
    }
    if (verdict === noted.verdict || now - noted.at < noteMs) return;
    noted = { verdict, at: now };
    cli.say(verdict);
  };
}

function reportStillRunning(
  { name, version, next, rollbackTo }: ServiceChangedView,
  cli: Cli,
): void {
  const back: Suggestion =
    rollbackTo === null
      ? ["stop it", `skein service remove ${name}`]
      : ["roll back", `skein service rollback ${name}`];
  const isDeploy = next === version;
  cli.progress("");
  cli.sayNext(
    `\nThe ${isDeploy ? `deploy of ${name} v${version}` : `change to ${name}`} continues in the background.`,
    ["state", `skein why ${name}`],
    ...(isDeploy ? [back] : []),
  );
}

/** A forgotten --dir is the likeliest reason why a first command does not start. */
function withFolderHint(error: unknown, { code }: ServiceChangeInput): unknown {
  if (!(error instanceof SkeinError) || error.code !== "start_failed") return error;
  if (code?.kind !== "command" || code.files?.length) return error;
  // A program that runs, but is not ready, has found its files.
  if (error.details.failure !== "ended") return error;
  const hint = `The command ran in an empty directory. To send your files, add \`--dir .\`\n${error.hint}`;
  return new SkeinError(error.code, error.message, { ...error.details, hint });
}

function sayDone(service: ServiceChangedView, urls: readonly string[], cli: Cli): void {
  const { name, version, changed, state, replicas, functions } = service;
  const head = `${cli.err.symbols.ok} ${changed ? "" : "No changes. "}${name} v${version}`;
  const [first] = functions;
  const call = first === undefined ? `skein call ${name} /` : `skein call ${first} INPUT`;
  const [reach = call, ...more] = urls;
  if (replicas.max === 0) {
    return cli.sayNext(`${head} is set to 0 replicas.`, [
      "start",
      `skein service set ${name} --replicas 1`,
    ]);
  }
  const many = replicas.ready > 1 ? ` with ${plural(replicas.ready, "replica")}` : "";
  const is =
    state === "asleep" ? "is deployed, and scaled to zero until it is called" : `is ready${many}`;
  cli.say(`${head} ${is}: ${reach}`);
  for (const url of more) cli.say(`  Also available at ${url}`);
  if (replicas.ready < replicas.wanted) {
    const short = `${replicas.ready} of ${plural(replicas.wanted, "replica")} could be placed.`;
    cli.sayNext(`${cli.err.symbols.warn} Only ${short}`, ["why", `skein why ${name}`]);
  }
}
