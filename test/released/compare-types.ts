// Compares every exported type of a release with today's, in both directions. The programs cover the classes.

import { readFileSync } from "node:fs";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect } from "vitest";
import { projectOf } from "../tools/document-programs.ts";
import { entryPointsOf, installRelease, publicTypesOf, type Release } from "./releases.ts";

const root = join(import.meta.dirname, "..", "..");

/** The breaks that could not be mended. docs/reference/compatibility.md lists them. Do not add one. */
const known: Record<Release, readonly string[]> = {
  "0.1.0": [
    // `concurrency.limit` may be absent, and `onFailure` may be "ask".
    ...[
      "use defineCommand",
      "use defineTask",
      "use isTask",
      "use loadTasks",
      "read CommandOptions",
    ],
    ...[
      "read Task",
      "read TaskOptions",
      "read TaskPolicy",
      "read MapOptions",
      "read SubmitOptions",
    ],
    // There are more kinds of events.
    ...["use createClient", "read Client", "read ClusterEvent", "write ClusterEventData"],
    // An input may be a promise, and `workers` may be a list.
    ...["read MapInputs", "read TestClusterOptions"],
  ],
  // A `run` of that release may insist on the members that `TaskContext` gained after 0.1.0.
  "0.6.0": ["write TaskOptions"],
  "0.7.0": [],
  "0.8.0": [],
  "0.9.0": [],
  "0.10.0": [],
  "0.11.0": [],
};

/** The arguments of the generic types, unless they are one object. */
const typeArguments: Readonly<Record<string, string>> = {
  Task: "number, string",
  TaskOptions: "number, string, boolean",
  JobSelection: '"order"',
  PastView: '"job"',
  AnyView: '"job"',
  AnyItem: '"jobs"',
  WorkerListener: '"failed"',
  CannotBeSent: '"why"',
};

/**
 * The compiler cannot compare two copies of a conditional type whose argument is open. So these stand in for the
 * types that a producer reads from an app, and the programs cover the real ones.
 */
const plainAppTypes = `import type { JobToEnqueue, NamedJob } from "../client/named/types.js";
  export type TaskName<App> = string;
  export type InputOf<App, Name> = App;
  export type ResultOf<App, Name> = App;
  export type HandleOf<App, Name> = NamedJob<App>;
  export type InputAnd<Input, Options> = [input: Input, options?: Options];
  export type JobOf<App> = JobToEnqueue<string, App>;`;

export async function expectTypesToHold(release: Release): Promise<void> {
  using installed = installRelease(release);
  const entryPoints = [...entryPointsOf(installed.folder)];
  expect([...entryPointsOf(root)]).toEqual(expect.arrayContaining(entryPoints));
  const paths = entryPoints.map(([, path]) => path);
  const then = declarationsOf(installed.folder);
  const checks = paths.flatMap((path) => checksOf(path, then));
  const imports = paths.flatMap((path) =>
    ["then", "now", "thenFull", "nowFull"].map(
      (age) =>
        `import type * as ${age}_${identifierOf(path)} from "./${age}/${path.replace(".d.ts", ".js")}";`,
    ),
  );
  const text = [...checks.map(({ line }) => line), ...imports].join("\n");
  await using project = await projectOf(new Map([["checks.ts", text]]));
  await symlink(join(root, "node_modules", "zod"), join(project.folder, "node_modules", "zod"));
  const ages = new Map([
    ["then", then],
    ["now", declarationsOf(root)],
  ]);
  for (const [age, files] of ages) {
    await write(join(project.folder, age), files);
    const full = new Map(files).set("protocol/added.d.ts", asRead(then));
    // `Required` would also require the members that a program of the release cannot know.
    for (const [path, text] of full)
      full.set(path, text.replace("Required<TaskContext<unknown>>", "TaskContext<unknown>"));
    await write(join(project.folder, `${age}Full`), full);
  }

  const said = await project.compile();
  expect(said.match(/^(?!checks\.ts| |$).*/gm)).toBeNull();
  const lines = [...said.matchAll(/^checks\.ts\((\d+),/gm)].map(([, line]) => Number(line));
  expect(checks.length).toBeGreaterThan(200);
  expect(new Set(lines.map((line) => checks[line - 1]?.name)), said).toEqual(
    new Set(known[release]),
  );
}

/** A program reads the added members that its release has as if they were required. It knows no others. */
function asRead(release: ReadonlyMap<string, string>): string {
  const namesIn = (text: string) => {
    const members = [...text.matchAll(/^ +(?:readonly )?(\w+)[?:(<]/gm)];
    return [...new Set(members.map(([, name]) => `"${name}"`))].join(" | ") || "never";
  };
  // The context has gained members whose names a release uses for other things, such as `name` and `step`.
  const context = release.get("sdk/task-context.d.ts") ?? release.get("sdk/task.d.ts");
  const steps = release.get("sdk/step-context.d.ts");
  return `type Known<T> = "lastCheckpoint" extends keyof T
      ? ${namesIn([context, steps].join(""))}
      : ${namesIn([...release.values()].join(""))};
    export type Added<T> = Partial<Omit<T, Known<T>>> & Pick<T, keyof T & Known<T>>;
    export type AddedList<T> = T;`;
}

/** The declarations that the entry points reach, by path. */
function declarationsOf(folder: string): ReadonlyMap<string, string> {
  const read = (path: string) => readFileSync(join(folder, "dist", path), "utf8");
  const files = new Map(publicTypesOf(folder).map((path) => [path, comparable(read(path))]));
  return files.set("producer/app-types.d.ts", plainAppTypes);
}

/**
 * Removes what makes two copies of a package differ, and the lists of names that every version may extend.
 * `StepValue` is a conditional type too, so it is compared only by itself. The programs cover the one with which
 * `worker.handle` reads a task's name.
 */
function comparable(text: string): string {
  return text
    .replaceAll(/const (\w+): unique symbol/g, 'const $1: "$1"')
    .replaceAll("#private;", "")
    .replace(/\[One in T as .*\]: One;/, "handled: T;")
    .replaceAll("StepValue<Awaited<Value>>", "{ stepValue: Value }")
    .replaceAll(
      /export declare class (?!StoredFile|FileSlice|SkeinError)(\w+)/g,
      "export type $1<T = 0> = any; export declare const $1: any; declare class $1_",
    )
    .replaceAll(/z\.ZodEnum<\{[^}]*\}>/g, "z.ZodString")
    .replace(/type ErrorCode = .*;/, "type ErrorCode = string;");
}

function identifierOf(entryPoint: string): string {
  return dirname(entryPoint).replaceAll("/", "_");
}

function checksOf(path: string, files: ReadonlyMap<string, string>) {
  const entry = identifierOf(path);
  const lists = files.get(path)?.matchAll(/^export (type )?\{(.*?)\}/gms) ?? [];
  return [...lists].flatMap(([, isType, names = ""]) =>
    (names.match(/\w+/g) ?? []).flatMap((name) => {
      const check = (how: string, from: string, to: string) => ({
        name: `${how} ${name}`,
        line: `{ const _: ${to} = null! as ${from}; }`,
      });
      const valueIn = (age: string) => `typeof ${age}_${entry}.${name}`;
      if (!isType) return [check("use", valueIn("nowFull"), valueIn("thenFull"))];
      const given = `<${typeArguments[name] ?? "{ a: number[] }"}>`;
      const type = isGeneric(name, path, files) ? name + given : name;
      const typeIn = (age: string) => `${age}_${entry}.${type}`;
      return [
        check("read", typeIn("nowFull"), typeIn("thenFull")),
        check("write", typeIn("then"), typeIn("now")),
      ];
    }),
  );
}

/** Follows the re-exports, because two modules may have a type of the same name. */
function isGeneric(name: string, path: string, files: ReadonlyMap<string, string>): boolean {
  const text = files.get(path) ?? "";
  const reexport = new RegExp(`export type \\{[^}]*\\b${name}\\b[^}]*\\} from "(.+)\\.[jt]s"`);
  const [, from] = reexport.exec(text) ?? [];
  if (from !== undefined) return isGeneric(name, join(dirname(path), `${from}.d.ts`), files);
  return new RegExp(`export (interface|type) ${name}<`).test(text);
}

async function write(folder: string, files: ReadonlyMap<string, string>): Promise<void> {
  for (const [path, text] of files) {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    await writeFile(join(folder, path), text);
  }
}
