// The application for the npm package etcd3. See README.md.
'use strict';
const { readFileSync } = require('node:fs');
const { setTimeout } = require('node:timers/promises');
const { Etcd3 } = require('etcd3');

const [name, urls] = process.argv.slice(2);
const [rootCertificate, certChain, privateKey] = ['ca.pem', 'client.crt', 'client.key'].map((file) => readFileSync(file));
const client = new Etcd3({
  hosts: urls.split(','),
  credentials: { rootCertificate, certChain, privateKey },
  auth: { username: 'app', password: 'secret' },
  defaultCallOptions: (call) => (call.isStream ? {} : { deadline: Date.now() + 30000 }),
});

async function report(verb, revision) {
  try {
    console.log(verb, await revision());
  } catch (error) {
    console.log(`failed ${verb}:`, error.message);
  }
}

async function repeat(word, work) {
  for (let round = 0; round < 100000; round++) {
    await work().catch((error) => console.log(word, 'stopped', error.message));
    await setTimeout(200);
  }
}

async function watchIdle() {
  const watcher = await client.watch().key('/idle').create();
  watcher.on('put', (pair) => console.log('idle', pair.version));
  await new Promise((_, reject) => watcher.on('error', reject));
}

// This library's locks do not wait, but its elections do.
async function wait() {
  const campaign = await client.namespace('/').election(name, 20).campaign('').wait();
  console.log('acquired');
  await campaign.resign();
}

async function main() {
  const lock = await client.lock(`/locks/${name}/holder`).ttl(20).acquire();
  lock.lease.on('lost', (error) => console.log('lost', error.message));
  console.log('locked');

  const watcher = await client.watch().key('/busy').create();
  watcher.on('put', (pair) => console.log('event 0', pair.version));
  watcher.on('error', (error) => console.log('ended', error.message));
  repeat('idle', watchIdle);
  repeat('wait', wait);

  const key = `/keys/${name}`;
  for (let round = 0; round < 100000; round++) {
    await report('put', async () => (await client.put(key).value('value').exec()).header.revision);
    await report('get', async () => (await client.get(key).exec()).kvs[0].mod_revision);
    await setTimeout(50);
  }
}

main();
