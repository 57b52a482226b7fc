// skein ui: opens the dashboard with a single-use login code that expires after a minute.

import { spawn } from "node:child_process";
import type { Command } from "commander";
import type { Cli } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Io } from "../process/io.ts";
import { clusterOptions, described, jsonOption } from "../invocation/options.ts";

interface UiOptions extends ClusterOptions {
  readonly open: boolean;
}

export function defineUi(ui: Command, cli: Cli): void {
  described(ui, "Open the dashboard in a browser. The login link works once, for one minute.", [
    "skein ui",
    "skein ui --no-open              only print the address",
  ]);
  clusterOptions(jsonOption(ui))
    .option("--no-open", "do not open a browser")
    .action(async (options: UiOptions) => {
      const client = await cli.client(options);
      const { url, expires } = await client.loginCode();
      if (options.json) return cli.json({ url, expires });
      cli.print(`${url}\n`);
      // A script that reads the URL needs the single-use code for itself.
      const opens = options.open && cli.io.stdout.isTTY;
      const opened = opens && (await openBrowser(url, cli.io.env));
      const where = opened ? "Opened in your browser." : "Open it in a browser on this machine.";
      cli.say(cli.err.dim(`${where} The link works once and expires in a minute.`));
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
  if (process.platform === "darwin") return ["open"];
  if (process.platform === "win32") return ["rundll32", "url.dll,FileProtocolHandler"];
  return env["DISPLAY"] || env["WAYLAND_DISPLAY"] ? ["xdg-open"] : [];
}
