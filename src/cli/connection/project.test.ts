import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { stateDirOf } from "../../locations/project-data.ts";
import {
  inProject,
  inProjectOrPackage,
  launcherDir,
  rememberProject,
  type ClusterSelection,
} from "./project.ts";

let home: string;
let shop: string;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), "skein-project-"));
  shop = folder("shop");
  writeFileSync(join(shop, "package.json"), "{}");
});
afterEach(() => rmSync(home, { recursive: true }));

function folder(path: string): string {
  mkdirSync(join(home, path), { recursive: true });
  return join(home, path);
}

function launched(path: string): string {
  mkdirSync(launcherDir(folder(path)));
  return join(home, path);
}

const foundFrom = (path: string) => inProject<ClusterSelection>({}, {}, folder(path)).data;

test("a command finds the nearest .skein that an application has used", () => {
  const [outer, inner] = [launched("shop/.skein"), launched("shop/admin/.skein")];
  expect(foundFrom("shop/src/routes")).toBe(outer);
  expect(foundFrom("shop/admin/src")).toBe(inner);
  expect(foundFrom("blog")).toBeUndefined();
});

test("a .skein that only `skein up --data` has used is not found, as in earlier versions", () => {
  folder("shop/.skein/masters/m1");
  expect(foundFrom("shop")).toBeUndefined();
});

test("the search ends at the root of a repository", () => {
  launched(".skein");
  folder("shop/.git");
  expect(foundFrom("shop/src")).toBeUndefined();
});

test("a folder with any name is found, and a copy of the project finds its own", () => {
  const [old, data] = [launched("shop/.skein"), launched("shop/var/jobs")];
  rememberProject(data, folder("shop/src"));
  expect(foundFrom("shop/test")).toBe(data);
  cpSync(shop, join(home, "copy"), { recursive: true });
  expect(foundFrom("copy")).toBe(join(home, "copy/var/jobs"));
  rmSync(data, { recursive: true });
  expect(foundFrom("shop")).toBe(old);
});

test("the pointer survives `npm ci`, is hidden from Git, and goes when the application uses .skein", () => {
  const data = launched("shop/jobs");
  rememberProject(data, shop);
  rmSync(folder("shop/node_modules"), { recursive: true });
  expect(foundFrom("shop")).toBe(data);
  expect(readFileSync(join(shop, ".skein/.gitignore"), "utf8")).toBe("*\n");
  const usual = launched("shop/.skein");
  rememberProject(usual, shop);
  expect(foundFrom("shop")).toBe(usual);
});

test("in a monorepo, a folder is found both where the application was started and in its own package", () => {
  const web = folder("shop/apps/web");
  writeFileSync(join(web, "package.json"), "{}");
  launched("shop/apps/web/.skein");
  const data = launched("shop/apps/web/jobs");
  rememberProject(data, shop);
  expect([foundFrom("shop"), foundFrom("shop/apps/web")]).toEqual([data, data]);
});

test.each<[ClusterSelection, Record<string, string>]>([
  [{ data: "other" }, {}],
  [{ url: "film" }, {}],
  [{ tokenFile: "token" }, {}],
  [{}, { SKEIN_URL: "film" }],
  [{}, { SKEIN_DATA: "other" }],
  [{}, { SKEIN_TOKEN: "secret" }],
  [{}, { SKEIN_TOKEN_FILE: "token" }],
])("the flags %j and the variables %j override the project", (flags, env) => {
  launched("shop/.skein");
  expect(inProject(flags, env, shop)).toEqual(flags);
});

describe.each([
  ["pnpm-workspace.yaml", "packages: ['*']"],
  ["package.json", '{ "workspaces": ["*"] }'],
])("in the root of a monorepo with %s", (file, text) => {
  let data: string;
  beforeEach(() => {
    writeFileSync(join(home, file), text);
    data = launched("shop/jobs");
    rememberProject(data, shop);
  });

  function clientIn(path: string, flags: ClusterSelection = {}) {
    const env = { XDG_STATE_HOME: join(home, "state"), XDG_CONFIG_HOME: join(home, "config") };
    const said: string[] = [];
    return { ...inProjectOrPackage(flags, env, (line) => said.push(line), folder(path)), said };
  }

  function addBlog(): void {
    writeFileSync(join(folder("blog"), "package.json"), "{}");
    rememberProject(launched("blog/.skein"), folder("blog"));
  }

  test("a client uses the only application, and says so", () => {
    expect(clientIn(".")).toEqual({ data, said: [expect.stringContaining("--data shop/jobs")] });
    expect(clientIn("blog")).toEqual({ said: [] });
    expect(clientIn(".", { url: "film" })).toEqual({ url: "film", said: [] });
  });

  test("a client does not choose between two applications", () => {
    addBlog();
    const hint = expect.stringContaining("--data shop/jobs or --data blog/.skein");
    expect(clientIn(".")).toEqual({ said: [hint] });
    rmSync(data, { recursive: true });
    expect(clientIn(".").data).toBe(join(home, "blog/.skein"));
  });

  test("`skein up` and the other daemons use the default directory", () => {
    expect(foundFrom(".")).toBeUndefined();
    addBlog();
    expect(foundFrom(".")).toBeUndefined();
  });

  test("the default cluster comes first, even while it is stopped", () => {
    const master = folder("state/skein/masters/m1");
    expect(clientIn(".")).toEqual({ said: [expect.stringContaining("--data shop/jobs")] });
    writeFileSync(join(master, "address"), "http://127.0.0.1:1");
    addBlog();
    expect(clientIn(".")).toEqual({ said: [] });
  });

  test("a joined cluster comes first", () => {
    folder("config/skein");
    expect(clientIn(".")).toEqual({ said: [] });
  });
});

describe("the folder of data: true", () => {
  const env = () => ({ XDG_STATE_HOME: join(home, "state") });
  const found = (path: string) => inProject<ClusterSelection>({}, env(), folder(path)).data;
  let data: string;

  beforeEach(() => {
    data = stateDirOf(shop, env()) ?? "";
    mkdirSync(launcherDir(data), { recursive: true });
    rememberProject(data, folder("shop/src"));
  });

  test("is found with another state directory, without the pointer, and through a link", () => {
    expect(foundFrom("shop/test")).toBe(data);
    rmSync(join(shop, ".skein"), { recursive: true });
    symlinkSync(shop, join(home, "link"));
    expect([found("shop/test"), found("link/test")]).toEqual([data, data]);
  });

  test.each(["copy/shop", "shop/build"])("is not found from a copy in %s", (copy) => {
    cpSync(join(shop, ".skein"), join(folder(copy), ".skein"), { recursive: true });
    expect(found(copy)).toBe(stateDirOf(folder(copy), env()));
    expect(found(copy)).not.toBe(data);
  });

  test("yields to .skein only when the application returns to that", () => {
    const old = launched("shop/.skein");
    expect(found("shop")).toBe(data);
    rememberProject(old, shop);
    expect(found("shop")).toBe(old);
  });

  test("ignores a relative XDG_STATE_HOME", () => {
    expect(stateDirOf(shop, { XDG_STATE_HOME: "state" })).toBe(stateDirOf(shop, {}));
  });
});
