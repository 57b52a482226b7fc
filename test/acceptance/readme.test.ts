// Someone who follows docs/workers.md sees their job in the dashboard within a minute.

import { mkdtemp, readFile, rm } from "node:fs/promises";
import { spawn } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { chromiumFound, launchBrowser } from "../browser/dashboard.fixture.ts";
import { hasEnded, until } from "../processes/process-cluster.ts";
import { commandsIn } from "../tools/document-programs.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

test.skipIf(chromiumFound === undefined)(
  "the manual's commands for an app, typed as they stand there, end in a dashboard that lists the job (skipped without Chromium)",
  async () => {
    const manual = await readFile(join(root, "docs/workers.md"), "utf8");
    const [up = "", ...typed] = commandsIn(manual, "Run jobs in separate processes");
    const upTo = typed.findIndex((line) => /\bskein ui\b/.test(line)) + 1;
    expect(up).toMatch(/\bskein up\b/);
    expect(upTo).toBeGreaterThan(1);
    const home = await mkdtemp(join(tmpdir(), "skein-home-"));
    onTestFinished(() => rm(home, { recursive: true, force: true, maxRetries: 5 }));
    const began = performance.now();
    // Another local cluster may be using the default port.
    const cluster = type(`${up} --port 0`, home);
    onTestFinished(async () => {
      cluster.interrupt();
      await until(() => hasEnded(cluster.child));
    });
    await until(() => cluster.said().includes("First job"));
    let said = "";
    for (const line of typed.slice(0, upTo)) {
      const { child, stdout } = type(line, home);
      await until(() => hasEnded(child));
      expect([line, child.exitCode]).toEqual([line, 0]);
      said += stdout();
    }
    const [result = "", url = ""] = said.split("\n");
    expect(result).toBe('"Ada is on board"');
    await using browser = await launchBrowser();
    const page = await browser.newPage();
    await page.goto(url);
    await page.getByRole("link", { name: "Jobs", exact: true }).first().click();
    await page.getByText("welcome").first().waitFor();
    console.log(
      `from the first command to the job in the page: ${Math.round(performance.now() - began)} ms`,
    );
  },
);

/** Runs a command line in this checkout, with the clean environment of a first-time user. */
function type(line: string, home: string) {
  const { PATH, TEST_RUN } = process.env;
  const child = spawn("sh", ["-c", `npx ${line}`], {
    cwd: root,
    env: { PATH, TEST_RUN, HOME: home },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  let stdout = "";
  let stderr = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (stdout += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  return {
    child,
    stdout: () => stdout,
    said: () => stdout + stderr,
    /** Ctrl-C. */
    interrupt: () => process.kill(-(child.pid ?? 0), "SIGINT"),
  };
}
