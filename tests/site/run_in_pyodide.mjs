/* node run_in_pyodide.mjs SITE [NOTEBOOK...]: runs a site's notebooks (by default its units) in the site's own Pyodide
 * and kernel, without a browser. Prints a line of JSON for each, and exits with 1 if a cell raises an exception. */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import process from "node:process";

const [site, ...named] = process.argv.slice(2);
const lite = resolve(site, "lite");
const read = (path) => JSON.parse(readFileSync(`${lite}/${path}`, "utf-8"));
const [settings] = Object.values(read("jupyter-lite.json")["jupyter-config-data"].litePluginSettings);
const { loadPyodide } = await import(`${lite}/pyodide/pyodide.mjs`);
const python = await loadPyodide({ ...settings.loadPyodideOptions, stdout() {} });
const wheels = `${lite}/extensions/@jupyterlite/pyodide-kernel-extension/static/pypi`;
for (const name of readdirSync(wheels).filter((name) => /^(ipykernel|pyodide_kernel)/.test(name))) {
  await python.loadPackage(`${wheels}/${name}`);
}
python.mountNodeFS("/site", `${lite}/files`);
python.runPython("import shutil; shutil.copytree('/site', '/drive', copy_function=shutil.copyfile)");
globalThis.location = { href: "SITE/lite/extensions/worker.js" };
const { kernel_instance: kernel, stdout_stream, stderr_stream } = python.pyimport("pyodide_kernel");
const shell = kernel.interpreter;

let shown = "";
const show = (data) => void (shown += data.get("text/html") ?? data.get("text/plain") ?? "");
shell.send_comm = shell.display_pub.clear_output_callback = () => {};
shell.display_pub.display_data_callback = shell.display_pub.update_display_data_callback = show;
shell.displayhook.publish_execution_result = (_, data) => show(data);
stdout_stream.publish_stream_callback = stderr_stream.publish_stream_callback = (_, text) => void (shown += text);

const units = readdirSync(`${lite}/files/notebooks`).filter((name) => name.endsWith(".ipynb"));
for (const path of named.length ? named : units.map((name) => `notebooks/${name}`)) {
  shell.reset(true);
  python.FS.chdir(dirname(`/drive/${path}`));
  const report = { path, errors: {}, outputs: {} };
  for (const { id, source, metadata } of read(`files/${path}`).cells.filter((cell) => cell.cell_type === "code")) {
    kernel._parent_header = python.toPy({ header: {}, metadata });
    shown = "";
    const result = await kernel.run([source].flat().join(""));
    report.outputs[id] = shown;
    if (result.get("status") === "error" && !metadata.tags?.includes("raises-exception")) {
      report.errors[id] = `${result.get("ename")}: ${result.get("evalue")}`;
      process.exitCode = 1;
    }
  }
  console.log(JSON.stringify(process.env.OUTPUTS ? report : { path, errors: report.errors }));
}
process.stdout.write("", () => process.exit());
