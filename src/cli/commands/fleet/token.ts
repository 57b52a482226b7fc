// skein token create|list|revoke.

import type { Command } from "commander";
import type { Client } from "../../../client/index.ts";
import { endpoints } from "../../../protocol/endpoints.ts";
import { whom } from "../../../display/whom.ts";
import type { EndedTokensView, TokenView } from "../../../protocol/access/token-views.ts";
import { newToken } from "../../../protocol/access/token.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { fromLeader, type ClusterOptions } from "../../connection/connection.ts";
import { byFixedName, hashOfToken } from "../../connection/invitation.ts";
import type { Cli } from "../../invocation/cli.ts";
import {
  clusterOptions,
  described,
  jsonOption,
  oneOf,
  showOptions,
} from "../../invocation/options.ts";
import { hasLastCopies } from "../../joining/last-copies.ts";
import { tokenEndpoints } from "../../joining/token-endpoints.ts";
import { lifetime, tokenName, tokenRoles, warnOfExposedSecrets } from "../../joining/terms.ts";
import { usageError } from "../../text/errors.ts";
import { ago, between, duration, plural, shortId } from "../../../text/format.ts";
import { table } from "../../text/render.ts";
import { roleText } from "../../../protocol/access/app-scope.ts";

export function defineToken(token: Command, cli: Cli): void {
  described(showOptions(token), "Create, list and revoke tokens.", [
    "skein token create ci --for 90d",
    "skein token list",
    "skein token revoke ana",
  ]);
  defineCreate(token.command("create"), cli);
  defineList(token.command("list"), cli);
  defineRevoke(token.command("revoke"), cli);
}

const roles = [...tokenRoles, "gateway", "producer", "app"];

interface CreateOptions extends ClusterOptions {
  readonly role: TokenView["role"];
  readonly for?: number;
  readonly via?: string;
  readonly shared?: boolean;
  readonly app?: string;
  readonly queues?: string[];
}

function defineCreate(create: Command, cli: Cli): void {
  described(
    create,
    "Create a token for a client, and print the two environment variables it needs.",
    [
      "skein token create ci --for 90d",
      "skein token create prometheus --role viewer --json | jq -r .token",
      "skein token create web --role producer",
      "skein token create shop --role app --queues 'mail,search-*'",
      "skein token create gw --role gateway",
      "skein token create workers-2 --role worker --shared",
      "skein token create ci --via https://skein.example.com",
    ],
  );
  jsonOption(create)
    .argument("<name>", "shown on its jobs and in events", tokenName)
    .option("--role <role>", roles.join(", "), oneOf(...roles), "submitter")
    .option("--app <app>", "with --role app: the app that it is limited to (default: the name)")
    .option(
      "--queues <names>",
      "with --role app: the queues that it may pause and change",
      (text) => text.split(",").map((pattern) => pattern.trim()),
    )
    .option("--for <time>", "how long the token is valid (default: until it is revoked)", lifetime)
    .option("--shared", "allow use by any number of workers or gateways, such as containers")
    .option("--via <url>", "for use through a proxy that terminates TLS at this URL", (text) =>
      proxyUrl(text, cli),
    );
  clusterOptions(create).action((name: string, options: CreateOptions) =>
    createToken(name, options, cli),
  );
}

function proxyUrl(text: string, { io }: Cli): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const scheme = io.env["SKEIN_ALLOW_PLAIN_HTTP"] === "1" ? /^https?:$/ : /^https:$/;
  if (url && scheme.test(url.protocol) && url.href === `${url.origin}/`) return url.origin;
  throw usageError(
    "--via requires an https URL without a path or a password.",
    "Use a URL such as https://skein.example.com. For http on a private network, set SKEIN_ALLOW_PLAIN_HTTP=1.",
  );
}

async function createToken(name: string, options: CreateOptions, cli: Cli): Promise<void> {
  const { role, shared, app, queues } = options;
  if (options.via !== undefined && role === "worker") {
    throw usageError(
      "A worker cannot use --via, because it needs a session with every master.",
      "Connect it to the masters directly, with an invitation from `skein invite`.",
    );
  }
  const client = await cli.client(options);
  const cluster = await client.whoami();
  const { urls, isPinned, note } = tokenEndpoints(options, cluster, await cli.cluster(options));
  const token = newToken((isPinned && cluster.pin) || undefined);
  const terms = { name, role, shared, app, queues, forMs: options.for };
  const made = await client.makeToken({ ...terms, hash: hashOfToken(token) });
  const curl = curlParts(urls[0] ?? "", isPinned ? cluster.fingerprint : null);
  if (options.json) cli.json({ ...made, url: urls.join(), token, curl: curl.join(" ") });
  else {
    const lasts = made.expires
      ? `for ${between(made.created, made.expires, cli.io.now())}`
      : "until it is revoked";
    cli.say(
      `${cli.err.symbols.ok} The token for ${name} (${roleText(made)}) is valid ${lasts}. It will not be shown again.`,
    );
    const variable = shared ? `SKEIN_${role.toUpperCase()}_TOKEN` : "SKEIN_TOKEN";
    const variables = [`SKEIN_URL=${shellWord(urls.join())}`, `${variable}=${token}`];
    if (options.via?.startsWith("http:")) variables.push("SKEIN_ALLOW_PLAIN_HTTP=1");
    // These variables go into a .env file, which needs a line for each.
    const isForFile = role === "producer" || role === "app" || shared;
    cli.print(`${fitted(variables, isForFile ? 0 : cli.out.width, "\n")}\n`);
    if (!shared) cli.raw(`With curl:\n  ${fitted(curl, cli.err.width - 2, " \\\n    ")}\n`);
  }
  if (note) cli.say(note);
  await warnOfExposedSecrets(role, client, cli);
}

function curlParts(url: string, fingerprint: string | null): string[] {
  const header = '-H "Authorization: Bearer $SKEIN_TOKEN"';
  const { path } = endpoints.whoami;
  if (fingerprint === null) return [`curl ${header}`, shellWord(url + path)];
  const [connectTo, whoami] = byFixedName(url, path);
  return [`curl -k --pinnedpubkey sha256//${fingerprint}`, `${connectTo} ${header}`, whoami];
}

/** Joins the parts into one line, unless the terminal is too narrow for it. */
function fitted(parts: readonly string[], width: number, lineBreak: string): string {
  return parts.join(parts.join(" ").length <= width ? " " : lineBreak);
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List tokens and invitations with their role, host and creator.", [
    "skein token list",
    "skein token list --all --json",
  ]);
  jsonOption(list).option("--all", "also show those that are no longer valid");
  clusterOptions(list).action(async (options: ClusterOptions & { readonly all?: boolean }) => {
    const client = await cli.client(options);
    const { items } = await fromLeader(cli, (call) => client.tokens({ all: options.all }, call));
    if (options.json) return cli.json({ items });
    if (items.length > 0) return void cli.print(tokenTable(items, cli));
    cli.sayNext("No tokens other than the cluster's own.", ["add one", "skein token create NAME"]);
  });
}

function tokenTable(tokens: readonly TokenView[], cli: Cli): string {
  const now = cli.io.now();
  return table<TokenView>(
    [
      { title: "NAME", cell: ({ name }) => name },
      { title: "ROLE", cell: roleText },
      { title: "KIND", cell: kindOf },
      { title: "HOST", cell: ({ on }) => on ?? "", shrinks: true },
      { title: "CREATOR", cell: ({ by }) => by, shrinks: true },
      { title: "CREATED", cell: ({ created }) => ago(created, now), spare: true },
      { title: "EXPIRES", cell: (token) => endOf(token, now) },
    ],
    tokens,
    cli.out,
  );
}

function kindOf({ invitation, usesLeft, shared }: TokenView): string {
  if (!invitation) return shared ? "shared token" : "token";
  return usesLeft ? `invitation, ${plural(usesLeft, "use")}` : "invitation";
}

function endOf({ state, ended, expires }: TokenView, now: number): string {
  if (ended) return `revoked by ${whom(ended.by)} ${ago(ended.at, now)}`;
  if (state !== "active") return state;
  return expires === null ? "never" : `in ${duration(Date.parse(expires) - now)}`;
}

function defineRevoke(revoke: Command, cli: Cli): void {
  described(revoke, "Revoke all tokens and invitations for a name. Its jobs keep running.", [
    "skein token revoke ana",
  ]);
  jsonOption(revoke).argument("<name>", "a name from `skein token list`", tokenName);
  clusterOptions(revoke).action(async (name: string, options: ClusterOptions) => {
    const client = await cli.client(options);
    const ended = await client.revokeTokens(name, { signal: cli.io.signal });
    if (options.json) cli.json(ended);
    else sayRevoked(ended, cli);
    await warnOfOtherAppTokens(ended, client, cli);
    // The token may have been stolen, so it is revoked even if its worker has the last copy of some data. This check
    // fails if the caller has revoked its own token.
    const isWorker = ended.ended.some(({ role, invitation }) => role === "worker" && !invitation);
    if (isWorker && (await hasLastCopies(client, name).catch(() => false))) {
      const what = `Worker ${name} may have the last copy of data that is still needed. Keep its disk.`;
      const todo =
        "The data becomes available again when that machine rejoins with an invitation from `skein invite`.";
      cli.say(`${cli.err.symbols.warn} ${what} ${todo}`);
    }
  });
}

/** A token may be named after its app, and its revocation then seems to lock the app out. */
async function warnOfOtherAppTokens(
  { name, ended }: EndedTokensView,
  client: Client,
  cli: Cli,
): Promise<void> {
  if (!ended.some(({ app }) => app === name)) return;
  // The revocation has succeeded, so a failure here must not change the exit code.
  const listed = await client.tokens({}, { signal: cli.io.signal }).catch(() => undefined);
  const others = listed?.items.filter((token) => token.app === name && token.name !== name) ?? [];
  for (const other of new Set(others.map((token) => token.name))) {
    const text = `${cli.err.symbols.warn} App ${name} still has the valid token ${other}.`;
    cli.sayNext(text, ["revoke", `skein token revoke ${shellWord(other)}`]);
  }
}

function sayRevoked(ended: EndedTokensView, cli: Cli): void {
  const { name, jobs, jobsTotal, made, services = [], schedules = [] } = ended;
  cli.say(`${cli.err.symbols.ok} Revoked all tokens for ${name}.`);
  if (jobsTotal > 0) {
    const text = `${plural(jobsTotal, "job")} owned by ${name} will keep running.`;
    cli.sayNext(text, ["cancel", `skein job cancel --filter ${shellWord(`by:${name}`)}`]);
    cli.print(jobs.map((job) => `${shortId(job.id)}  ${job.name}\n`).join(""));
  }
  if (services.length > 0) {
    const text = `${plural(services.length, "service")} owned by ${name} will keep running, but can no longer use the API.`;
    cli.sayNext(text, ["remove one", "skein service remove NAME"]);
    cli.print(`${services.join("\n")}\n`);
  }
  if (schedules.length > 0) {
    const text = `${plural(schedules.length, "schedule")} owned by ${name} will not run until ${name} has a new token.`;
    cli.sayNext(text, ["remove one", "skein schedule remove NAME"]);
    cli.print(`${schedules.join("\n")}\n`);
  }
  if (made.length === 0) return;
  cli.sayNext(`${plural(made.length, "token")} created by ${name} will remain valid.`, [
    "revoke",
    "skein token revoke NAME",
  ]);
  cli.print(tokenTable(made, cli));
}
