// The packed package, installed by pnpm and Yarn into a monorepo. test/fleet/package.test.ts covers npm.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { installApp, registryEnv } from "../../tools/frameworks.ts";
import { Terminal } from "../../tools/terminal.ts";
import { firstJob } from "./first-job.ts";
import { Project } from "./project.ts";

const root = join(import.meta.dirname, "../../..");
const tools = await Terminal.open();
afterAll(() => tools[Symbol.asyncDispose]());
const isInstalled = await installApp(tools, "installers");
const [, pnpmAdd] =
  /`pnpm (add [^`]+) path\//.exec(readFileSync(join(root, "docs/install.md"), "utf8")) ?? [];

describe.skipIf(!isInstalled)("the first job (needs the npm registry)", () => {
  let tarball: string;
  let env: Record<string, string>;
  beforeAll(async () => {
    const packed = await tools.ok(`npm pack ${root} --json --ignore-scripts --offline`);
    tarball = join(tools.project, JSON.parse(packed.stdout)[0].filename);
    const registry = (await tools.ok("npm config get registry")).stdout.trim();
    env = {
      ...registryEnv,
      CI: "",
      XDG_CACHE_HOME: join(tools.home, "cache"),
      XDG_DATA_HOME: join(tools.home, "data"),
      npm_config_registry: registry,
      npm_config_update_notifier: "false",
      PNPM_CONFIG_UPDATE_NOTIFIER: "false",
      YARN_NPM_REGISTRY_SERVER: registry,
      YARN_ENABLE_TELEMETRY: "0",
      YARN_NODE_LINKER: "node-modules",
    };
  });

  test.for([
    ["pnpm 10", "node pnpm-10/bin/pnpm.cjs", `${pnpmAdd} `],
    ["pnpm 12", `env @pnpm/exe.${process.platform}-${process.arch}/pnpm`, `${pnpmAdd} `],
    ["Yarn 1", "node yarn/bin/yarn.js", "add "],
    ["Yarn 4", "node @yarnpkg/cli-dist/bin/yarn.js", "add skein@"],
  ] as const)(
    "runs after %s has installed Skein, and commands find it from the root",
    async ([name, start, add]) => {
      await using project = await Project.empty();
      const files = {
        "package.json": '{ "private": true, "workspaces": ["shop"] }',
        "pnpm-workspace.yaml": "packages: [shop]\n",
        "yarn.lock": "",
        "shop/package.json": '{ "name": "shop", "version": "1.0.0" }',
        "shop/first.mjs": firstJob,
        ...(name === "Yarn 1" && {
          ".yarnrc": `registry "${env["npm_config_registry"]}"\ndisable-self-update-check true\n`,
        }),
      };
      for (const [file, text] of Object.entries(files)) await project.terminal.write(file, text);
      const manager = start.replace(" ", ` ${tools.project}/node_modules/`);
      await project.run(`env -C shop ${manager} ${add}${tarball}`, env);
      await project.run(`${manager} install`, env);
      expect((await project.run("env -C shop node first.mjs")).stdout).toBe("42\n");
      const installed = 'env PATH=node_modules/.bin:shop/node_modules/.bin:"$PATH" skein';
      const { stdout, stderr } = await project.run(`${installed} job list`);
      expect(stdout).toMatch(/succeeded +double/);
      expect(stderr).toContain("Using --data shop/.skein");
    },
  );
});
