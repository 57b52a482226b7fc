// skein hook set. No message here may repeat the value of a flag that could be a URL or a secret.

import type { Command } from "commander";
import type { HookView } from "../../../client/index.ts";
import { hookEventTypes, type HookEventType } from "../../../protocol/model/hooks.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../../invocation/options.ts";
import { usageError } from "../../text/errors.ts";

interface SetOptions extends ClusterOptions {
  readonly on?: readonly string[];
  readonly for?: string[];
  readonly task?: string;
  readonly webhook?: string;
  readonly webhookEnv?: string;
  readonly secret?: string;
  readonly secretEnv?: string;
}

const about = `Create or replace a hook, which runs an app's task or calls a webhook.

The events are ${hookEventTypes.join(", ")}.

A task runs once per occurrence. A webhook is called immediately, and then at most once per minute. Its URL and secret are encrypted and never shown. Other users of this machine can see a command's arguments, so prefer --webhook-env and --secret-env.`;

export function defineSet(set: Command, cli: Cli): void {
  described(set, about, [
    "skein hook set ticket --on job.failed --for order --task ticket",
    "skein hook set chat --on job.failed,trouble.began --webhook-env CHAT_URL",
  ]);
  const list = (text: string, before: readonly string[] = []) => [...before, ...text.split(",")];
  set
    .argument("<hook>")
    .option("--on <events>", "comma-separated list of events", list)
    .option("--for <tasks>", "only jobs of these tasks (comma-separated)", list)
    .option("--task <name>", "the app task to run")
    .option("--webhook <url>", "the URL to call")
    .option("--webhook-env <name>", "environment variable that contains the URL")
    .option("--secret <secret>", "signing secret: whsec_ followed by 24 to 64 bytes in base64")
    .option("--secret-env <name>", "environment variable that contains the secret");
  clusterOptions(jsonOption(set)).action(async (name: string, options: SetOptions) => {
    const { task } = options;
    const url = hidden(cli, "--webhook", options.webhook, options.webhookEnv);
    const secret = hidden(cli, "--secret", options.secret, options.secretEnv);
    // Check this before connecting. A webhook URL in --url would be mistaken for a master, and would receive the token.
    if ((task === undefined) === (url === undefined)) {
      const hint = "Specify --task NAME or --webhook URL. --url is the address of a master.";
      throw usageError("A hook needs either a task or a webhook.", hint);
    }
    const body = { on: eventsOf(options.on), for: options.for, task, url, secret };
    const hook = await (await cli.client(options)).setHook(name, body, { signal: cli.io.signal });
    if (hook.stopped) cli.say(`${cli.err.symbols.warn} ${hook.stopped.why}`);
    if (hook.warning !== undefined) cli.say(`${cli.err.symbols.warn} ${hook.warning}`);
    if (options.json) return cli.json(hook);
    const what = `${name} ${hook.changed ? "is set" : "is unchanged"}`;
    const paused = hook.paused ? " It is paused." : "";
    const text = `${what}: it ${targetText(hook)} on ${hook.on.join(", ")}.${paused}`;
    cli.sayNext(`${cli.err.symbols.ok} ${text}`, [
      "its jobs",
      `skein job list --label hook=${name}`,
    ]);
  });
}

export function targetText({ task, signed }: HookView): string {
  return task === null ? `calls a${signed ? " signed" : ""} webhook` : `runs ${task}`;
}

function hidden(cli: Cli, flag: string, given?: string, variable?: string): string | undefined {
  if (variable === undefined) return given;
  if (given !== undefined) {
    throw usageError(`Specify either ${flag} or ${flag}-env.`, "Specify only one of them.");
  }
  const value = cli.io.env[variable];
  if (value) return value;
  const hint = 'Specify the name of an exported variable, without "$".';
  throw usageError(`The variable named by ${flag}-env is not set.`, hint);
}

function eventsOf(given: readonly string[] = []): HookEventType[] {
  const known = hookEventTypes.filter((type) => given.includes(type));
  if (known.length > 0 && known.length === new Set(given).size) return known;
  const message = given.length === 0 ? "--on is required." : "--on contains an unknown event.";
  throw usageError(message, `The events are ${hookEventTypes.join(", ")}.`);
}
