import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { localPathIn } from "./untracked-paths.ts";

test.each([
  "AT/my data/a.txt",
  "--ref=AT/ref.fa",
  "-IAT/ref.fa",
  "wc <'AT/ref.fa' | sort",
  "file://AT/ref.fa",
  "AT/{id}/reads",
  "AT/output.txt",
])("%s names a local path", async (text) => {
  const at = await folderWith({ "my data/a.txt": "", "ref.fa": "" });
  expect(localPathIn([text.replace("AT", at())])).toContain(at());
});

test("programs, devices, URLs, patterns and relative paths are not local paths", () => {
  const texts = [
    "/bin/sh",
    "echo 4 / 2 > /dev/null",
    "https://example.com/tmp",
    "/needle/d",
    "{out}/tmp",
    "{out}/{/.}.png",
    "/.",
    "$SKEIN_OUT/tmp",
    "/a\0b",
  ];
  expect(localPathIn(texts)).toBeUndefined();
});
