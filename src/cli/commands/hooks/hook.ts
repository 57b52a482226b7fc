// skein hook set|list|get|pause|resume|remove

import type { Command } from "commander";
import type { HookView } from "../../../client/index.ts";
import { restoredReason } from "../../../display/schedule-text.ts";
import { ago, count, plural, shortId } from "../../../text/format.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, dryRunOption, jsonOption } from "../../invocation/options.ts";
import { nothingRestored, usageError } from "../../text/errors.ts";
import { fieldList, state, table } from "../../text/render.ts";
import { defineSet, targetText } from "./set.ts";

export function defineHook(hook: Command, cli: Cli): void {
  described(hook, "Run a task or call a webhook when a job fails or the cluster has a problem.", [
    "skein hook set ticket --on job.failed --for order --task ticket",
    "skein hook set chat --on job.failed,trouble.began --webhook-env CHAT_URL",
    "skein hook list",
  ]);
  defineSet(hook.command("set"), cli);
  defineList(hook.command("list"), cli);
  defineGet(hook.command("get"), cli);
  definePause(hook.command("pause"), cli);
  defineResume(hook.command("resume"), cli);
  defineRemove(hook.command("remove"), cli);
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List hooks with their events and latest job.", []);
  clusterOptions(jsonOption(list)).action(async (options: ClusterOptions) => {
    const { items } = await (await cli.client(options)).hooks({ signal: cli.io.signal });
    if (options.json) return cli.json({ items });
    if (items.length === 0) {
      const example = "skein hook set NAME --on job.failed --webhook URL";
      return cli.sayNext("No hooks yet.", ["create one", example]);
    }
    const last = (one: HookView) => (one.last ? ago(one.last.created, cli.now()) : "");
    const columns = [
      { title: "HOOK", cell: ({ name }: HookView) => name, shrinks: true },
      { title: "STATE", cell: (one: HookView) => stateOf(one, cli) },
      { title: "ON", cell: ({ on }: HookView) => on.join(), shrinks: true },
      { title: "ACTION", cell: targetText, shrinks: true },
      { title: "LAST", cell: last, spare: true },
    ];
    cli.print(table<HookView>(columns, items, cli.out));
  });
}

function stateOf({ paused, stopped, failures }: HookView, cli: Cli): string {
  if (paused) return state("paused", cli.out);
  if (stopped) return cli.out.red("stopped");
  return failures > 0 ? cli.out.yellow("failing") : state("active", cli.out);
}

function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a hook. A webhook's URL and secret are never shown.", [
    "skein hook get ticket",
  ]);
  clusterOptions(jsonOption(get.argument("<hook>"))).action(
    async (name: string, options: ClusterOptions) => {
      const hook = await (await cli.client(options)).hook(name, { signal: cli.io.signal });
      if (options.json) return cli.json(hook);
      cli.print(hookPage(hook, cli));
      const jobs = ["its jobs", `skein job list --label hook=${name}`] as const;
      const { hint } = hook.stopped ?? {};
      cli.raw(cli.steps(hint ? [["to fix it", hint], jobs] : [jobs], cli.err));
    },
  );
}

function hookPage(hook: HookView, cli: Cli): string {
  const { pausedReason, waiting, lost, last, failures } = hook;
  const newest = last && `; the latest is ${shortId(last.job)}, ${ago(last.created, cli.now())}`;
  return fieldList(
    [
      ["hook", hook.name],
      ["state", `${stateOf(hook, cli)}${pausedReason === null ? "" : `: ${pausedReason}`}`],
      ["problem", hook.stopped?.why],
      ["on", hook.on.join(", ")],
      ["for", hook.for.join(", ")],
      ["action", targetText(hook)],
      ["waiting", waiting > 0 ? plural(waiting, "occurrence") : ""],
      ["lost", lost > 0 ? `${plural(lost, "occurrence")}, because the backlog was full` : ""],
      ["jobs", `${count(hook.jobs)}${newest ?? ""}`],
      ["failed", failures > 0 ? `${plural(failures, "job")} since the last success` : ""],
      ["owner", hook.by],
      ["set", ago(hook.set, cli.now())],
    ],
    cli.out,
  );
}

function definePause(pause: Command, cli: Cli): void {
  described(pause, "Pause a hook. Occurrences are queued until it is resumed.", [
    'skein hook pause ticket --reason "the help desk is down"',
  ]);
  pause.argument("<hook>").option("--reason <text>", "shown in the hook's details");
  clusterOptions(jsonOption(pause)).action(
    async (name: string, options: ClusterOptions & { readonly reason?: string }) => {
      const client = await cli.client(options);
      const body = { paused: true, reason: options.reason };
      const hook = await client.pauseHook(name, body, { signal: cli.io.signal });
      if (options.json) return cli.json(hook);
      const text = `${cli.err.symbols.ok} ${name} is paused.`;
      cli.sayNext(text, ["resume", `skein hook resume ${name}`]);
    },
  );
}

function defineResume(resume: Command, cli: Cli): void {
  described(resume, "Resume a hook, and create jobs for the occurrences queued during the pause.", [
    "skein hook resume ticket",
  ]);
  resume
    .argument("[hook]")
    .option("--restored", "resume what a restore by 0.11.0 or earlier paused");
  clusterOptions(jsonOption(resume)).action(
    async (name: string | undefined, options: ClusterOptions & { readonly restored?: boolean }) => {
      if ((name === undefined) !== Boolean(options.restored)) {
        throw usageError("Specify either a hook or --restored.", "skein hook resume NAME");
      }
      const client = await cli.client(options);
      const { signal } = cli.io;
      const one = (hook: string) => client.pauseHook(hook, { paused: false }, { signal });
      if (name !== undefined) {
        const hook = await one(name);
        if (options.json) return cli.json(hook);
        const what = hook.changed ? "was resumed" : "was not paused";
        return cli.say(`${cli.err.symbols.ok} ${name} ${what}.`);
      }
      const all = (await client.hooks({ signal })).items;
      const restored = all.filter(({ pausedReason }) => pausedReason === restoredReason);
      if (restored.length === 0) throw nothingRestored("hook");
      const items = await Promise.all(restored.map((hook) => one(hook.name)));
      if (options.json) return cli.json({ items });
      cli.say(`${cli.err.symbols.ok} Resumed ${plural(items.length, "hook")}.`);
    },
  );
}

function defineRemove(remove: Command, cli: Cli): void {
  const about =
    "Remove a hook and its queued occurrences. Its tasks keep running, but no more webhook calls are sent.";
  described(remove, about, ["skein hook remove chat"]);
  clusterOptions(jsonOption(dryRunOption(remove.argument("<hook>")))).action(
    async (name: string, options: ClusterOptions & { readonly dryRun?: boolean }) => {
      const client = await cli.client(options);
      const { signal } = cli.io;
      if (options.dryRun) {
        const hook = await client.hook(name, { signal });
        if (options.json) return cli.json({ dryRun: true, hook });
        return cli.say(`Would remove ${name}, with ${plural(hook.waiting, "waiting occurrence")}.`);
      }
      const removed = await client.removeHook(name, { signal });
      if (options.json) return cli.json(removed);
      cli.say(`${cli.err.symbols.ok} ${name} was removed.`);
    },
  );
}
