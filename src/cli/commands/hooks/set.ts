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

const about = `Create or replace a hook, which runs a task of an app or calls a webhook.

The events are ${hookEventTypes.join(", ")}.

A task runs once for each occurrence. A webhook is called at once, and then at most once a minute. Its URL and secret are sealed, and never shown. Other users of this machine can see a command's arguments, so prefer --webhook-env and --secret-env.`;

export function defineSet(set: Command, cli: Cli): void {
  described(set, about, [
    "skein hook set refund --on job.failed --for order --task refund",
    "skein hook set chat --on job.failed,trouble.began --webhook-env CHAT_URL",
  ]);
  const list = (text: string, before: readonly string[] = []) => [...before, ...text.split(",")];
  set
    .argument("<hook>")
    .option("--on <events>", "the events, separated by commas", list)
    .option("--for <tasks>", "only the jobs of these tasks, separated by commas", list)
    .option("--task <name>", "the task of an app to run")
    .option("--webhook <url>", "the address to call")
    .option("--webhook-env <name>", "the variable that has the address")
    .option("--secret <secret>", "signs the calls: whsec_ and 24 to 64 bytes in base64")
    .option("--secret-env <name>", "the variable that has the secret");
  clusterOptions(jsonOption(set)).action(async (name: string, options: SetOptions) => {
    const { task } = options;
    const url = hidden(cli, "--webhook", options.webhook, options.webhookEnv);
    const secret = hidden(cli, "--secret", options.secret, options.secretEnv);
    // This comes before the connection: a webhook in --url would be taken for a master, and get the token.
    if ((task === undefined) === (url === undefined)) {
      const hint = "Give --task NAME, or --webhook URL. --url is the address of a master.";
      throw usageError("A hook needs either a task or a webhook.", hint);
    }
    const body = { on: eventsOf(options.on), for: options.for, task, url, secret };
    const hook = await (await cli.client(options)).setHook(name, body, { signal: cli.io.signal });
    if (options.json) return cli.json(hook);
    const what = `${name} ${hook.changed ? "is set" : "is unchanged"}`;
    const paused = hook.paused ? " It is paused." : "";
    const text = `${what}: on ${hook.on.join(", ")} it ${targetText(hook)}.${paused}`;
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
    throw usageError(`Give either ${flag} or ${flag}-env.`, "Leave one of them out.");
  }
  const value = cli.io.env[variable];
  if (value) return value;
  const hint = 'Give the name of an exported variable, without "$".';
  throw usageError(`The variable that ${flag}-env names is not set.`, hint);
}

function eventsOf(given: readonly string[] = []): HookEventType[] {
  const known = hookEventTypes.filter((type) => given.includes(type));
  if (known.length > 0 && known.length === new Set(given).size) return known;
  const message = given.length === 0 ? "A hook needs --on." : "--on names an unknown event.";
  throw usageError(message, `The events are ${hookEventTypes.join(", ")}.`);
}
