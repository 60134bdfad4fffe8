// Runs programs that need their own process or environment.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { check, TOKEN } from "./support.mjs";

/** Runs a program with a client `db` in a new process, which must exit by itself and without other warnings. Returns its output. */
export async function runProgram(urls, source, variables, warnings = /^$/) {
  const head = `import { Client, hold, repeat, waitFor } from "${new URL("./support.mjs", import.meta.url)}"; const db = new Client();`;
  const options = { env: { ...process.env, RAFTD_URLS: urls.join(", "), RAFTD_TOKEN: TOKEN, ...variables }, timeout: 40_000 };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", head + source], options);
  check(warnings.test(stderr), stderr);
  return stdout.trim();
}
