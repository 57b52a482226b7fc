// skein ui: opens the dashboard with a single-use login code that expires after a minute. For a cluster
// elsewhere it keeps running, as a tunnel.

import { spawn } from "node:child_process";
import type { Command } from "commander";
import { isMac, isWindows } from "../../lib/platform.ts";
import type { Cli } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Io } from "../process/io.ts";
import { clusterOptions, described, jsonOption, wholeNumber } from "../invocation/options.ts";

interface UiOptions extends ClusterOptions {
  readonly open: boolean;
  readonly port?: number;
}

export function defineUi(ui: Command, cli: Cli): void {
  described(ui, "Open the dashboard in a browser. The single-use login link lasts one minute.", [
    "skein ui",
    "skein ui --no-open              only print the address",
    "skein ui --url film             tunnel to a remote cluster until Ctrl-C",
  ]);
  clusterOptions(jsonOption(ui))
    .option("--no-open", "do not open a browser")
    .option("--port <n>", "tunnel port on 127.0.0.1 (default: a free one)", wholeNumber(1, 65_535))
    .action((options: UiOptions) => runUi(options, cli));
}

async function runUi(options: UiOptions, cli: Cli): Promise<void> {
  const { findCluster } = await import("../connection/connection.ts");
  const { openEntrance } = await import("../tunnel/entrance.ts");
  const cluster = await findCluster(await cli.selectCluster(options), cli.io.env);
  await using entrance = await openEntrance(cluster, options.port ?? 0, cli);
  const { url, expires, tunnelTo } = entrance;
  if (tunnelTo === undefined) {
    return options.json ? cli.json({ url, expires }) : showLink(url, options, cli);
  }
  const ended = untilEnded(cli.io);
  if (options.json) cli.jsonLine({ url, expires, tunnelTo });
  else {
    await showLink(url, options, cli);
    cli.say(
      `The page reaches ${tunnelTo} through this command, so keep it running.   Stop: Ctrl-C`,
    );
  }
  await ended;
}

async function showLink(url: string, options: UiOptions, cli: Cli): Promise<void> {
  cli.print(`${url}\n`);
  // A script that reads the URL needs the single-use code for itself.
  const opens = options.open && cli.io.stdout.isTTY;
  const opened = opens && (await openBrowser(url, cli.io.env));
  const where = opened ? "Opened in your browser." : "Open it in a browser on this machine.";
  cli.say(cli.err.dim(`${where} The link works once and expires in a minute.`));
}

function untilEnded(io: Io): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      for (const stop of stops) stop();
      resolve();
    };
    const stops = [io.onInterrupt(end), io.onTerminate(end)];
  });
}

/** An opener that fails exits quickly. One that is still running after this long is the browser itself. */
const refusedMs = 1_000;

/** Returns whether a browser was opened. */
async function openBrowser(url: string, env: Io["env"]): Promise<boolean> {
  const [command, ...args] = opener(env);
  if (command === undefined) return false;
  return new Promise((resolve) => {
    const child = spawn(command, [...args, url], { stdio: "ignore", detached: true, env });
    child.once("error", () => resolve(false));
    child.once("exit", (code) => resolve(code === 0));
    child.once("spawn", () => {
      child.unref();
      setTimeout(() => resolve(true), refusedMs);
    });
  });
}

/** BROWSER takes precedence: users set it, and so do remote editors. */
function opener(env: Io["env"]): readonly string[] {
  if (env["BROWSER"]) return [env["BROWSER"]];
  if (isMac) return ["open"];
  if (isWindows) return ["rundll32", "url.dll,FileProtocolHandler"];
  return env["DISPLAY"] || env["WAYLAND_DISPLAY"] ? ["xdg-open"] : [];
}
