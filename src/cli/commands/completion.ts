// skein completion SHELL, and what its scripts call: skein __complete -- WORDS…

import { Argument, type Command } from "commander";
import { createClient } from "../../client/client.ts";
import type { Client } from "../../client/index.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { clusterName, personFiles } from "../../sdk/joined.ts";
import type { Cli } from "../invocation/cli.ts";
import { candidatesFor } from "../completion/candidates.ts";
import type { Candidate, Kind, ClusterFlags } from "../completion/candidates.ts";
import { filesMark, scripts, shells, type Shell } from "../completion/scripts.ts";
import { findCluster } from "../connection/connection.ts";
import { plural, shortId, sizeText } from "../../text/format.ts";
import { described, showOptions } from "../invocation/options.ts";

export function defineCompletion(completion: Command, cli: Cli): void {
  described(
    completion,
    "Print a shell script that completes commands, options and ids on TAB.\n" +
      "It completes skein, not npx skein. If you use npx, define this function first:\n" +
      '  skein() { npx --no -- skein "$@"; }    in bash and zsh',
    [
      'eval "$(skein completion bash)"        in ~/.bashrc',
      'eval "$(skein completion zsh)"         in ~/.zshrc, after compinit',
      "skein completion fish | source         in ~/.config/fish/config.fish",
    ],
  );
  const shell = new Argument("<shell>", "your shell").choices(shells);
  showOptions(completion)
    .addArgument(shell)
    .action((name: Shell) => void cli.print(scripts[name]));
}

/** How long TAB waits for the cluster before it shows only the static candidates. */
const askMs = 280;
const itemsMax = 200;

/** Defines the hidden command behind TAB. It reports no errors: a failed lookup yields no candidates. */
export function defineComplete(
  complete: Command,
  cli: Cli,
  buildProgram: (words: readonly string[]) => Promise<Command>,
): void {
  complete
    .passThroughOptions()
    .argument("[words...]")
    .action(async (words: readonly string[]) => {
      const { items, kind, files, clusterFlags } = candidatesFor(await buildProgram(words), words);
      const named = kind ? await namesOf(kind, words.at(-1) ?? "", clusterFlags, cli) : [];
      const lines = [...items, ...named].map(
        ({ value, text }) => `${bare(value)}\t${bare(text)}\n`,
      );
      cli.print([...lines, files ? `${filesMark}\n` : ""].join(""));
    });
}

/** Replaces control characters, including newlines and tabs, with spaces. */
function bare(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, " ");
}

async function namesOf(
  kind: Kind,
  typed: string,
  clusterFlags: ClusterFlags,
  cli: Cli,
): Promise<Candidate[]> {
  try {
    const { env, signal: end } = cli.io;
    if (kind === "clusters") {
      const names = personFiles(env)
        .map(clusterName)
        .filter((name) => name.startsWith(typed));
      return names.map((value) => ({ value, text: "joined cluster" }));
    }
    const { masters, token, dialer } = await findCluster(clusterFlags, env);
    const client = createClient({ masters, token, retryMs: 0, transport: httpTransportBy(dialer) });
    // SKEIN_COMPLETE_MS is for tests on busy machines. It is not a supported setting.
    const late = AbortSignal.timeout(Number(env["SKEIN_COMPLETE_MS"]) || askMs);
    const all = await asked[kind](client, AbortSignal.any([end, late]), typed);
    return all.filter(
      ({ value }) => value.startsWith(typed) || value.startsWith(typed.toLowerCase()),
    );
  } catch {
    return [];
  }
}

/** Other people choose these names, and bash inserts a candidate without quoting it. */
function needsNoQuotes({ name }: { readonly name: string }): boolean {
  return /^[\p{L}\p{N}_.][\p{L}\p{M}\p{N}_.,+@:=#/-]*$/u.test(name);
}

const asked: Readonly<
  Record<
    Exclude<Kind, "clusters">,
    (client: Client, signal: AbortSignal, typed: string) => Promise<readonly Candidate[]>
  >
> = {
  jobs: async (client, signal) => {
    const { items } = await client.jobs({ limit: itemsMax }, { signal });
    return items.map(({ id, task, state }) => ({ value: shortId(id), text: `${task}, ${state}` }));
  },
  workers: async (client, signal) => {
    const { items } = await client.workers({ limit: itemsMax }, { signal });
    return items.map(({ id, state, hostname }) => ({
      value: id,
      text: `${state}, on ${hostname}`,
    }));
  },
  names: async (client, signal, prefix) => {
    const { items } = await client.names({ limit: itemsMax, prefix }, { signal });
    return items
      .filter(needsNoQuotes)
      .map(({ name, kind, size }) => ({ value: name, text: `${kind}, ${sizeText(size)}` }));
  },
  namesAndJobs: async (...call) =>
    (await Promise.all([asked.names(...call), asked.jobs(...call)])).flat(),
  services: async (client, signal) => {
    const { items } = await client.services({ signal });
    return items.map(({ name, state }) => ({ value: name, text: `service, ${state}` }));
  },
  schedules: async (client, signal) => {
    const { items } = await client.schedules({}, { signal });
    return items
      .filter(needsNoQuotes)
      .map(({ name, task }) => ({ value: name, text: `schedule of ${task}` }));
  },
  hooks: async (client, signal) => {
    const { items } = await client.hooks({ signal });
    return items.map(({ name, on }) => ({ value: name, text: `hook on ${on.join(", ")}` }));
  },
  jobsAndServices: async (...call) =>
    // An app's token may list jobs, but not services.
    (await Promise.all([asked.jobs(...call), asked.services(...call).catch(() => [])])).flat(),
  callables: async (client, signal) => {
    const { items } = await client.services({ signal });
    return items.flatMap(({ name, functions }) => [
      ...(functions.includes(name) ? [] : [{ value: name, text: "service" }]),
      ...functions.map((value) => ({ value, text: `function of ${name}` })),
    ]);
  },
  tokens: async (client, signal) => {
    const { items } = await client.tokens({}, { signal });
    const roles = new Map(items.map(({ name, role }) => [name, role]));
    return [...roles].map(([value, text]) => ({ value, text }));
  },
  queues: async (client, signal) => {
    const { items } = await client.queues({ limit: itemsMax }, { signal });
    return items.map(({ name, waiting }) => ({
      value: name,
      text: `${plural(waiting, "task")} waiting`,
    }));
  },
};
