// Checks the conventions in docs/internals/style.md for which oxlint has no rule. Every failure names the file and
// line, the rule, and what to do.

import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";

import { checkCitedDocuments, checkRuleNumbers } from "./tidy/citations.ts";
import { checkCodeBlocks } from "./tidy/code-blocks.ts";
import { checkCoreWords } from "./tidy/core-words.ts";
import {
  checkCommands,
  checkDependencyTable,
  checkLinks,
  checkQuotedPaths,
  checkTitles,
} from "./tidy/documents.ts";
import { checkFolderCircles } from "./tidy/folders.ts";
import { checkLayers } from "./tidy/layers.ts";
import { checkFeatureLevels } from "./tidy/levels.ts";
import { checkCitedSources, checkEarlierVersions } from "./tidy/manual.ts";
import { checkDeadFiles, checkPackages } from "./tidy/modules.ts";
import { checkFaultTests, checkRuleTests } from "./tidy/named-tests.ts";
import { checkPlatform } from "./tidy/platform.ts";
import { checkParsedSentences } from "./tidy/sentences.ts";
import { checkSignals } from "./tidy/signals.ts";
import { describeFinding, readRepository, type Rule } from "./tidy/source.ts";
import { checkCertificateChecks, checkHttpClients } from "./tidy/tls.ts";
import {
  checkLock,
  checkMachinePaths,
  checkOwnName,
  checkSkippedTests,
  checkWordList,
} from "./tidy/words.ts";

const sources = readRepository(fileURLToPath(new URL("..", import.meta.url)));

const rules: ReadonlyMap<string, Rule> = new Map([
  ["layers import only what stands below them", checkLayers],
  ["imports between folders run in one direction", checkFolderCircles],
  ["every cited rule number is defined, and only once", checkRuleNumbers],
  ["every rule names a test that exists", checkRuleTests],
  ["every known fault names a test that is marked as failing", checkFaultTests],
  ["every cited document is in the repository", checkCitedDocuments],
  ["the core has no clock, chance, locale or waiting", checkCoreWords],
  ["the core compares feature levels in one place", checkFeatureLevels],
  ["no code parses a message of Skein", checkParsedSentences],
  ["only one module detects the operating system", checkPlatform],
  ["every file is imported or started by someone", checkDeadFiles],
  ["every imported package is declared", checkPackages],
  ["no path of one machine is written down", checkMachinePaths],
  ["no test is focused, left open, or skipped without a reason", checkSkippedTests],
  ["only the silent first contact accepts any certificate", checkCertificateChecks],
  ["no token passes through an HTTP client that an application can patch", checkHttpClients],
  ["a pid is signaled only where its owner is proved", checkSignals],
  ["nothing asks the registry for a package named skein", checkOwnName],
  ["the source and the documents use the field's terms", checkWordList],
  ["the lock names no registry", checkLock],
  ["every document has one title", checkTitles],
  ["code blocks in the README and the manual name their language", checkCodeBlocks],
  ["the manual cites no test or source file", checkCitedSources],
  ["the manual names no earlier version", checkEarlierVersions],
  ["links between documents lead somewhere", checkLinks],
  ["paths that documents name exist", checkQuotedPaths],
  ["commands that documents name exist", checkCommands],
  ["every dependency has a reason in ARCHITECTURE.md", checkDependencyTable],
]);

describe("tidy", () => {
  for (const [name, rule] of rules) {
    it(name, () => {
      expect(rule(sources).map(describeFinding).join("\n")).toBe("");
    });
  }
});
