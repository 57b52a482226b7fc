/** Extracts a document's example programs into a temporary project, to compile and run them unchanged. */
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Returns the files in a document's TypeScript and JavaScript blocks. Each file starts with a comment that names it. */
export function programsIn(document: string): ReadonlyMap<string, string> {
  const blocks = [...document.matchAll(/```[jt]s\n(.*?)```/gs)].map(([, block = ""]) => block);
  const pieces = blocks.flatMap((block) => block.split(/^\/\/ (\S+\.c?[jt]s)\n/m).slice(1));
  const names = pieces.filter((_, i) => i % 2 === 0);
  return new Map(names.map((name, i) => [name, pieces[i * 2 + 1] ?? ""]));
}

/** Returns the text under a heading of the second level. */
export function sectionOf(document: string, title: string): string {
  const [, rest] = document.split(`\n## ${title}\n`);
  if (rest === undefined) throw new Error(`The document has no section "${title}".`);
  return rest.split("\n## ")[0] ?? "";
}

/** Returns the command lines of a document's section, without their comments. */
export function commandsIn(document: string, section: string): readonly string[] {
  const blocks = sectionOf(document, section).matchAll(/^```sh\n(.*?)\n```/gms);
  const lines = [...blocks].flatMap(([, code = ""]) => code.split("\n"));
  return lines.map((line) => line.replace(/\s+# .*$/, "").trim());
}

export interface Project extends AsyncDisposable {
  readonly folder: string;
  /** Returns the compiler's output, which is empty on success. */
  compile(...flags: readonly string[]): Promise<string>;
  /** Runs one file and returns its output. */
  run(file: string, env?: NodeJS.ProcessEnv): Promise<string>;
}

/** Creates a temporary project with these files and a link to a Skein package, by default this one. */
export async function projectOf(
  files: ReadonlyMap<string, string>,
  skein = root,
): Promise<Project> {
  const folder = await mkdtemp(join(tmpdir(), "skein-document-"));
  await mkdir(join(folder, "node_modules"));
  await symlink(skein, join(folder, "node_modules", "skein"));
  await writeFile(join(folder, "package.json"), '{ "type": "module" }');
  for (const [name, text] of files) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text);
  }
  const compilerOptions = {
    target: "es2023",
    lib: ["es2023", "esnext.disposable"],
    module: "nodenext",
    strict: true,
    noEmit: true,
    allowImportingTsExtensions: true,
    skipLibCheck: true,
    types: ["node"],
    typeRoots: [join(root, "node_modules", "@types")],
  };
  await writeFile(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  const said = (tool: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) =>
    new Promise<string>((resolve) => {
      const file = join(root, "node_modules", ".bin", tool);
      const options = { cwd: folder, env: { ...process.env, ...env } };
      execFile(file, args, options, (error, stdout, stderr) =>
        resolve(stdout + stderr + (error && tool !== "tsc" ? `exit ${String(error.code)}\n` : "")),
      );
    });
  return {
    folder,
    compile: (...flags) => said("tsc", ["-p", folder, ...flags]),
    run: (file, env) => said("tsx", [file], env),
    [Symbol.asyncDispose]: () => rm(folder, { recursive: true, force: true }),
  };
}
