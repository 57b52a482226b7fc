import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import type { CommandFlags } from "./command-options.ts";
import { unsentIn } from "./unsent-files.ts";

const files = { "fit.py": "", "my data.csv": "", "small/a": "", make: "", "log.txt": "" };

test.each<[string[], CommandFlags, string[]]>([
  [["python3", "fit.py", "other.py"], {}, ["fit.py"]],
  [["wc", "my data.csv"], {}, ["my data.csv"]],
  [["prog", "--data=my data.csv", "-Ismall"], {}, ["my data.csv", "small"]],
  [["ffmpeg", "-i", "/in/a.mp4", "small/new.mp4"], {}, ["small"]],
  [["sh", "-c", "python3 ./fit.py<'my data.csv' > log.txt"], {}, ["fit.py", "my data.csv"]],
  [["sh", "-c", "cat *.csv >small/all"], {}, ["my data.csv", "small"]],
  [["make", ".", "..", "*", "", "$SKEIN_OUT/fit.py", "a\0b"], {}, []],
  [["python3", "fit.py", "small/a"], { in: ["fit.py"] }, ["small"]],
  [["cat", "small/a"], { in: ["small/a"] }, ["small"]],
  [["python3", "fit.py", "small/a"], { dir: ".", exclude: ["small"] }, ["small"]],
  [["python3", "fit.py"], { dir: "small" }, ["fit.py"]],
  [["python3", "fit.py"], { cwd: "." }, []],
])("the command %j with %j lacks %j", async (argv, flags, lacking) => {
  const at = await folderWith(files);
  expect(unsentIn(argv, flags, at()).toSorted()).toEqual(lacking);
});
