// Projects that work with `uv run` also work as an environment. The recipes run here as a worker would run them.

import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { folderWith } from "../../../src/files/folder.fixture.ts";
import { planLayers } from "../../../src/sdk/environments/plan.ts";
import { pythonLayer } from "../../../src/sdk/environments/python.ts";
import { findConda } from "../../tools/find-conda.ts";

const uv = findConda("uv");
const python = findConda("python3", "python");
const whySkipped = uv.whySkipped || python.whySkipped;
const wheel = "units-1.0-py3-none-any.whl";
const indexAt = (url: string) => `[[index]]\nurl = "${url}"\ndefault = true\n`;
const manifest = (name: string, dependencies: string, more = "") =>
  `[project]\nname = "${name}"\nversion = "1"\nrequires-python = ">=3.8"\ndependencies = [${dependencies}]\n${more}`;
const backend = '[build-system]\nrequires = ["uv_build"]\nbuild-backend = "uv_build"\n';

/** Locks the project in app/ against the index "main". The index "mirror" has the same package. */
async function lockedProject(files: Record<string, string>) {
  const at = await folderWith({
    "wheel/units.py": "metre = 100\n",
    "wheel/units-1.0.dist-info/METADATA": "Metadata-Version: 2.1\nName: units\nVersion: 1.0\n",
    "wheel/units-1.0.dist-info/WHEEL":
      "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    "wheel/units-1.0.dist-info/RECORD": "units.py,,\n",
    "laptop/uv/uv.toml": "",
    "worker/uv/uv.toml": "",
    ...files,
  });
  const PATH = `${dirname(uv.path ?? "")}:/usr/bin:/bin:${dirname(python.path ?? "")}`;
  const run = (argv: readonly string[], cwd: string, machine: string, more = {}) => {
    const env = { PATH, HOME: at(machine), XDG_CONFIG_HOME: at(machine), ...more };
    return promisify(execFile)(argv[0] ?? "", argv.slice(1), { cwd: at(cwd), env });
  };
  await run(["sh", "-c", `python3 -m zipfile -c ../${wheel} *`], "wheel", "laptop");
  const bytes = readFileSync(at(wheel));
  const page = `<a href="${wheel}#sha256=${createHash("sha256").update(bytes).digest("hex")}">${wheel}</a>`;
  const indexes = new Set(["main", "mirror"]);
  const server = createServer(({ url = "" }, response) => {
    const isThere = indexes.has(url.split("/")[1] ?? "") && url.includes("/units/");
    response.writeHead(isThere ? 200 : 404, { "content-type": "text/html" });
    response.end(url.endsWith(".whl") ? bytes : page);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  writeFileSync(at("laptop/uv/uv.toml"), indexAt(`${url}/main`));
  writeFileSync(at("worker/uv/uv.toml"), indexAt(`${url}/mirror`));
  await run(["uv", "lock"], "app", "laptop");
  let builds = 0;
  /** Builds the layer, and runs the code in app/. */
  const printed = async (
    given: string,
    code: string,
    { conda = [] as string | string[], variables = {} } = {},
  ) => {
    const { files: planned = [], prepare = [] } =
      planLayers({ conda, python: at(given) }).at(-1) ?? {};
    const layer = `layer-${++builds}`;
    for (const file of planned) {
      const [path, source] = [at(`${layer}/${file.name}`), "source" in file && file.source];
      mkdirSync(dirname(path), { recursive: true });
      if (typeof source === "string") writeFileSync(path, source);
      else cpSync((source as { path: string }).path, path, { recursive: true });
    }
    const own = { SKEIN_LAYER: at(layer), SKEIN_DOWNLOADS: at(`${layer}-downloads`) };
    const { stderr } = await run(prepare, layer, "worker", { ...own, ...variables });
    const { stdout } = await run([at(`${layer}/bin/python`), "-c", code], "app", "worker");
    return { stdout, stderr };
  };
  return { at, indexes, printed };
}

const metre = "import units; print(units.metre)";

describe.skipIf(whySkipped)(`a uv project${whySkipped}`, () => {
  test("installs on a worker with a mirror, also if the locked index is out of reach, unless its lock is outdated", async () => {
    const { at, indexes, printed } = await lockedProject({
      "app/pyproject.toml": manifest("app", '"units"'),
    });
    expect(await printed("app/uv.lock", metre)).toMatchObject({ stdout: "100\n" });
    indexes.delete("main");
    expect(await printed("app/uv.lock", metre)).toMatchObject({
      stdout: "100\n",
      stderr: expect.stringContaining("Trying this worker's index"),
    });
    writeFileSync(at("app/pyproject.toml"), manifest("app", ""));
    await expect(printed("app/uv.lock", metre)).rejects.toThrow("needs to be updated");
  });

  test("brings its uv.toml, and imports itself from src/", async () => {
    const { printed } = await lockedProject({
      "app/pyproject.toml": manifest("app", '"units"', backend),
      "app/uv.toml": 'resolution = "lowest"\n',
      "app/src/app/__init__.py": metre,
    });
    expect(await printed("app/uv.lock", "import app")).toMatchObject({ stdout: "100\n" });
  });

  test("may be a member of a workspace whose root does not depend on it", async () => {
    const { at, printed } = await lockedProject({
      "app/pyproject.toml": manifest("app", "", '[tool.uv.workspace]\nmembers = ["packages/*"]\n'),
      "app/packages/fit/pyproject.toml": manifest("fit", '"units"', backend),
      "app/packages/fit/src/fit/__init__.py": metre,
    });
    for (const given of ["app/packages/fit/pyproject.toml", "app/uv.lock"])
      expect(await printed(given, "import fit")).toMatchObject({ stdout: "100\n" });
    const named = pythonLayer(at("app/packages/fit/pyproject.toml"));
    using _cwd = vi.spyOn(process, "cwd").mockReturnValue(at("app/packages/fit"));
    for (const given of ["uv.lock", "../../uv.lock"])
      expect(pythonLayer(at(`app/packages/fit/${given}`)).prepare).toEqual(named.prepare);
  });

  test("fails to build without the minor version of Python that it pins", async () => {
    const { at, printed } = await lockedProject({
      "app/pyproject.toml": manifest("app", ""),
      "app/requirements.txt": "",
    });
    const version = "import sys; print('%d.%d' % sys.version_info[:2], end='')";
    const { stdout: own } = await printed("app/uv.lock", version);
    const pinned = (pin: string, given = "app/uv.lock", options = {}) => {
      writeFileSync(at("app/.python-version"), pin);
      return printed(given, version, options);
    };
    for (const pin of [own, `# pyenv\r\n${own}.99\r\n`, "my-virtualenv"])
      expect((await pinned(pin)).stdout).toBe(own);
    for (const given of ["app/uv.lock", "app/requirements.txt"])
      await expect(pinned("3.99", given)).rejects.toThrow("asks for Python 3.99");

    // The first layer has a Python, like one of conda.
    const variables = { CONDA_PREFIX: at("layer-1") };
    const withConda = (pin: string, conda: string) => pinned(pin, undefined, { conda, variables });
    await expect(withConda("3.99", "numpy")).rejects.toThrow("asks for Python 3.99");
    expect((await withConda(own, "numpy")).stdout).toBe(own);
    expect((await withConda("3.99", `python=${own}`)).stdout).toBe(own);
  });
});
