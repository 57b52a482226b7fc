// The scope of a slot that has its own process. Its tasks come from one module, and its output is captured.

import { basename } from "node:path";
import { limits } from "../../../protocol/limits.ts";
import { readSecrets } from "../../secrets/process-secrets.ts";
import { taskLogAt } from "../common/task-log.ts";
import { codeDigest } from "../../steps/code-digest.ts";
import { slotFolder } from "./own-folder.ts";
import { checkInBundle, foundByName, hintForTask, loadTask, slotApp } from "./slot-module.ts";
import { SlotEnd, type SlotScope, type SlotTaskLog } from "./slot-scope.ts";
import { exportTraces } from "./slot-trace.ts";

export const slotEnd = new SlotEnd();

const toStdout = (line: string) => void process.stdout.write(line);
const toStderr = (line: string) => void process.stderr.write(line);

export const taskLog: SlotTaskLog = {
  debug: taskLogAt("debug", toStdout),
  info: taskLogAt("info", toStdout),
  warn: taskLogAt("warn", toStderr),
  error: taskLogAt("error", toStderr),
};

let bundleCode: string | undefined;

export const processScope: SlotScope = {
  get app() {
    return slotApp();
  },
  folder: slotFolder,
  valueBytesMax: limits.payloadBytesMax,
  end: slotEnd,
  log: taskLog,
  warn: (line) => console.error(line),
  load: loadTask,
  // A slot runs one app or one bundle, whose file is named by its hash.
  codeOf: ({ code }) =>
    slotApp()?.code ??
    (bundleCode ??= codeDigest(basename(code.kind === "function" ? code.file : ""))),
  hintFor: hintForTask,
  afterSetup() {
    readSecrets();
    exportTraces();
  },
  checkChild: checkInBundle,
  environmentOf: (name) => foundByName(name)[0]?.policy?.environment,
};
