// Drives a headless Chromium for the package console. Each line on standard input is a request in JSON. The program answers
// each request with a line in JSON on standard output. The type request in browser.go describes the requests.
"use strict";

const axe = require("axe-core");
const fs = require("fs/promises");
const readline = require("readline");
const { chromium } = require("playwright-core");

const widths = [390, 1440]; // width of a telephone and of a wide screen, in pixels
const patience = 20_000; // how long to wait for an element or a text, in milliseconds

let page;
let noticed = []; // problems that watch() has found since the last audit

const operations = {
  async open({ url }) {
    await page.goto(url);
  },

  // click clicks the first visible link, button or summary with the given name.
  click: ({ name }) => named(name).click(),

  // submit fills the fields of a form, and clicks its button. The fields are found by their labels.
  async submit({ name, fields }) {
    const button = page.getByRole("button", { name, exact: true }).first();
    const form = page.locator("form").filter({ has: button });
    for (const [label, text] of Object.entries(fields ?? {})) {
      const field = form.getByLabel(new RegExp("^\\s*" + label.replace(/\W/g, "\\$&")));
      if (await field.evaluate((f) => f.nodeName === "SELECT")) await field.selectOption({ label: text });
      else await field.fill(text);
    }
    await button.click();
  },

  async download({ name }) {
    const [file] = await Promise.all([page.waitForEvent("download"), named(name).click()]);
    return { text: await fs.readFile(await file.path(), "utf8") };
  },

  press: ({ name, text }) => page.getByLabel(name, { exact: true }).filter({ visible: true }).first().press(text),

  // see waits until the page shows a text.
  async see({ text }) {
    const shows = (wanted) => document.getElementById("main")?.innerText.replace(/\s+/g, " ").includes(wanted);
    try {
      await page.waitForFunction(shows, text.replace(/\s+/g, " "));
    } catch {
      throw new Error(`the text does not appear on the page:\n${await page.innerText("body")}`);
    }
  },

  // links() returns the links of the page, without downloads.
  async links() {
    const links = "header a[href], main a[href]:not([download])";
    return { links: await page.$$eval(links, (all) => all.map((a) => a.href.split("#")[0])) };
  },

  // audit returns the problems of the page, and those that watch() has found since the last audit.
  async audit({ scheme }) {
    const problems = noticed.splice(0);
    await page.emulateMedia({ colorScheme: scheme });
    await page.evaluate(axe.source);
    problems.push(...await page.evaluate(violations));
    for (const width of widths) {
      await page.setViewportSize({ width, height: 900 });
      problems.push(...await page.evaluate(tooWide));
    }
    problems.push(...await unreachable());
    if (await page.locator("[id^=injected]").count()) problems.push("text of a user has become an element");
    return { problems: problems.map((p) => `${page.url()}: ${p}`) };
  },

  async shoot({ path, width, height, scheme }) {
    await page.setViewportSize({ width, height });
    await page.emulateMedia({ colorScheme: scheme });
    const devtools = await page.context().newCDPSession(page); // Playwright itself has no WebP, which is much smaller than PNG
    const { data } = await devtools.send("Page.captureScreenshot", { format: "webp", quality: 90 });
    await fs.writeFile(path, data, "base64");
  },
};

function named(name) {
  const either = page.getByRole("link", { name, exact: true }).or(page.getByRole("button", { name, exact: true }));
  return either.or(page.locator("summary", { hasText: name })).filter({ visible: true }).first();
}

// violations returns the accessibility problems that axe-core finds. It runs in the page.
async function violations() {
  const result = await globalThis.axe.run(document, { resultTypes: ["violations"], preload: false });
  return result.violations.flatMap((v) => v.nodes.map((n) => `${v.id}: ${v.help}: ${n.html}`));
}

// tooWide returns the elements because of which the whole page scrolls horizontally. It runs in the page.
function tooWide() {
  const root = document.documentElement;
  if (root.scrollWidth <= root.clientWidth) return [];
  const wide = [...document.querySelectorAll("main *, header *, footer *")].filter((e) => e.getBoundingClientRect().right > root.clientWidth && !e.closest(".wide *"));
  return [`scrolls horizontally at ${root.clientWidth} px: ${wide.map((e) => e.outerHTML.slice(0, 100)).slice(0, 3).join(" ")}`];
}

// unreachable returns the visible controls that the key Tab does not reach. It tries three times, because the page may get new
// controls during a pass. Then the pass ends before it has reached the last controls.
async function unreachable() {
  let missed = await tabThrough();
  for (let pass = 1; pass < 3 && missed.length > 0; pass++) missed = await tabThrough();
  return missed;
}

// tabThrough presses the key Tab for each visible control, and returns the controls that have not got the focus.
async function tabThrough() {
  const count = await page.evaluate(() => {
    const controls = [...document.querySelectorAll("a[href], button, input, select, textarea, summary, [tabindex]")];
    globalThis.left = new Set(controls.filter((e) => e.checkVisibility({ visibilityProperty: true }) && !e.disabled));
    document.addEventListener("focusin", (event) => globalThis.left.delete(event.target));
    document.activeElement.blur();
    window.getSelection().collapse(document.body, 0); // Tab continues from here
    return globalThis.left.size;
  });
  await Promise.all(Array.from({ length: count + 1 }, () => page.keyboard.press("Tab")));
  return page.evaluate(() => [...globalThis.left].filter((e) => e.isConnected).map((e) => `not reachable by keyboard: ${e.outerHTML.slice(0, 200)}`));
}

// watch() records the errors of the page, and its requests to other servers.
function watch() {
  page.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") noticed.push(`console: ${message.text()}`);
  });
  page.on("pageerror", (error) => noticed.push(`error: ${error.message}`));
  page.on("request", (request) => {
    const host = new URL(request.url()).host;
    if (page.url().startsWith("http") && host !== new URL(page.url()).host) noticed.push(`request to another server: ${request.url()}`);
  });
}

(async () => {
  const browser = await chromium.launch({
    executablePath: process.argv[2],
    args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"], // never leave this machine
  });
  page = await browser.newPage();
  page.setDefaultTimeout(patience);
  watch();
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const request = JSON.parse(line);
    let answer;
    try {
      answer = await operations[request.op](request);
    } catch (error) {
      answer = { error: `${page.url()}: ${error.message}` };
    }
    console.log(JSON.stringify(answer ?? {}));
  }
  await browser.close();
})();
