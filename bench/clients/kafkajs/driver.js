// The driver of kafkajs. Package bench/clients describes its protocol: JSON lines on standard input and output.
// kafkajs only consumes in groups, so the driver has the operations "join" and "poll", but not "consume".
const fs = require('fs')
const readline = require('readline')
const {
  CompressionCodecs, CompressionTypes, ConfigResourceTypes, Kafka, Partitioners, logLevel,
} = require('kafkajs')

// kafkajs includes gzip; the other codecs are packages of their own.
const lz4 = require('lz4-napi')
CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy')
CompressionCodecs[CompressionTypes.LZ4] = () => ({
  compress: (encoder) => lz4.compressFrame(encoder.buffer),
  decompress: (buffer) => lz4.decompressFrame(buffer),
})
const zstd = new Promise((resolve) => require('zstd-codec').ZstdCodec.run((z) => resolve(new z.Simple())))
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: async (encoder) => Buffer.from((await zstd).compress(encoder.buffer)),
  decompress: async (buffer) => Buffer.from((await zstd).decompress(buffer)),
})

const codecs = {
  none: CompressionTypes.None,
  gzip: CompressionTypes.GZIP,
  snappy: CompressionTypes.Snappy,
  lz4: CompressionTypes.LZ4,
  zstd: CompressionTypes.ZSTD,
}

const settings = {
  clientId: 'kafkajs', brokers: process.argv[2].split(','), logLevel: logLevel.NOTHING,
  retry: { maxRetryTime: 1000, retries: 10 }, // by default, kafkajs waits half a minute after the loss of a broker
}
const kafka = new Kafka(settings)

// clientFor returns the client for a request, which may have a login.
function clientFor({ login }) {
  if (!login) return kafka
  const ssl = { ca: fs.readFileSync(login.authority) }
  if (login.certificate) ssl.cert = ssl.key = fs.readFileSync(login.certificate)
  const sasl = login.mechanism && {
    mechanism: login.mechanism.toLowerCase(),
    username: login.user,
    password: login.password,
    oauthBearerProvider: async () => ({ value: fs.readFileSync(login.token, 'ascii') }),
  }
  return new Kafka({ ...settings, brokers: [login.address], ssl, sasl })
}

const bytes = (text) => (text === null || text === undefined ? null : Buffer.from(text, 'base64'))

const operations = {
  async produce(request) {
    const producer = clientFor(request).producer({
      createPartitioner: Partitioners.DefaultPartitioner,
      idempotent: request.idempotent === true,
      maxInFlightRequests: 1,
    })
    await producer.connect()
    try {
      await producer.send({
        topic: request.topic,
        acks: { 0: 0, 1: 1, all: -1 }[request.acks],
        compression: codecs[request.codec],
        messages: request.records.map(messageOf),
      })
    } finally {
      await producer.disconnect()
    }
  },

  create: (request) => administer((admin) => admin.createTopics({
    topics: [{
      topic: request.topic,
      numPartitions: request.partitions,
      replicationFactor: 1,
      configEntries: entriesOf(request.configs),
    }],
  })).then((created) => { if (!created) throw new Error('the topic exists') }),

  describe: (request) => administer(async (admin) => {
    const { topics } = await admin.fetchTopicMetadata({ topics: [request.topic] })
    const { resources } = await admin.describeConfigs({
      resources: [{ type: ConfigResourceTypes.TOPIC, name: request.topic }],
    })
    const configs = resources[0].configEntries.map((c) => [c.configName, c.configValue])
    return { partitions: topics[0].partitions.length, configs: Object.fromEntries(configs) }
  }),

  alter: (request) => administer((admin) => admin.alterConfigs({
    resources: [{ type: ConfigResourceTypes.TOPIC, name: request.topic, configEntries: entriesOf(request.configs) }],
  })).then(() => {}),

  grow: (request) => administer((admin) => admin.createPartitions({
    topicPartitions: [{ topic: request.topic, count: request.partitions }],
  })).then(() => {}),

  delete: (request) => administer((admin) => admin.deleteTopics({ topics: [request.topic] })),

  async join(request) {
    group = request.group
    member = clientFor(request).consumer({
      groupId: group, sessionTimeout: 6000, heartbeatInterval: 500, rebalanceTimeout: 20000, maxWaitTimeInMs: 100,
    })
    member.on(member.events.CRASH, ({ payload }) => { if (!payload.restart) failure = payload.error })
    await member.connect()
    await member.subscribe({ topics: [request.topic], fromBeginning: true })
    member.run({ // without await, because run() returns only after the rebalance
      autoCommit: false,
      eachMessage: async ({ topic, partition, message }) => { read.push({ topic, partition, message }) },
    }).catch((e) => { failure = e })
  },

  async poll(request) {
    const taken = await take(request)
    const answer = { records: taken.map(recordOf) } // the answer has the records even if the commit fails
    if (taken.length > 0) {
      try {
        await member.commitOffsets(endsOf(taken))
      } catch (e) {
        if (!rebalanced.has((e.cause ?? e).type)) answer.error = String(e)
      }
    }
    return answer
  },

  leave: () => member.disconnect(),

  async transact(request) {
    if (!producer) {
      producer = kafka.producer({
        createPartitioner: Partitioners.DefaultPartitioner, transactionalId: request.id, idempotent: true, maxInFlightRequests: 1,
      })
      await producer.connect()
    }
    transaction ??= await producer.transaction()
    const taken = request.count ? await take(request) : []
    const answer = { records: taken.map(recordOf) }
    const messages = [...(request.records ?? []), ...answer.records].map(messageOf)
    if (messages.length > 0) await transaction.send({ topic: request.topic, acks: -1, messages })
    if (taken.length > 0) {
      const partitions = endsOf(taken).map(({ partition, offset }) => ({ partition, offset }))
      await transaction.sendOffsets({ consumerGroupId: group, topics: [{ topic: taken[0].topic, partitions }] })
    }
    if (request.end === 'commit') await transaction.commit()
    if (request.end === 'abort') await transaction.abort()
    if (request.end) transaction = undefined
    return answer
  },
}

// The transactional producer of this process and its open transaction.
let producer
let transaction

// take returns records that the member has read.
async function take(request) {
  if (failure) throw failure
  const over = Date.now() + request.millis
  while (read.length < request.count && Date.now() < over) await new Promise((resolve) => setTimeout(resolve, 20))
  return read.splice(0, request.count)
}

// endsOf returns the offset after the last record of each partition.
function endsOf(taken) {
  const ends = new Map(taken.map((r) => [r.partition, {
    topic: r.topic, partition: r.partition, offset: String(BigInt(r.message.offset) + 1n),
  }]))
  return [...ends.values()]
}

const messageOf = (r) => ({
  partition: r.partition, key: bytes(r.key), value: bytes(r.value), timestamp: String(r.timestamp), headers: headersOf(r.headers ?? []),
})

// The group member of this process, its group, and the records that it has read since the last poll.
let member
let group
let failure // error of member.run()
const read = []

// Errors of a commit that came too late: the next owner of the partition reads the records again.
const rebalanced = new Set(['REBALANCE_IN_PROGRESS', 'ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID'])

function recordOf({ partition, message }) {
  const text = (b) => (b === null || b === undefined ? null : b.toString('base64'))
  const headers = Object.entries(message.headers ?? {}).flatMap(([key, values]) => (
    [].concat(values).map((value) => ({ key, value: text(value) }))
  ))
  return {
    partition, offset: Number(message.offset), timestamp: Number(message.timestamp),
    key: text(message.key), value: text(message.value), headers,
  }
}

// headersOf returns headers in the format of kafkajs: a header that occurs several times has a list of values.
function headersOf(headers) {
  const all = {}
  for (const { key, value } of headers) {
    if (key in all) all[key] = [].concat(all[key], [bytes(value)])
    else all[key] = bytes(value)
  }
  return all
}

function entriesOf(configs) {
  return Object.entries(configs ?? {}).map(([name, value]) => ({ name, value }))
}

async function administer(act) {
  const admin = kafka.admin()
  await admin.connect()
  try {
    return await act(admin)
  } finally {
    await admin.disconnect()
  }
}

async function main() {
  const say = (line) => process.stdout.write(JSON.stringify(line) + '\n')
  say({ client: 'kafkajs', version: require('kafkajs/package.json').version })
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const request = JSON.parse(line)
    try {
      if (!operations[request.op]) throw new Error(`unknown op ${request.op}`)
      say((await operations[request.op](request)) ?? {})
    } catch (e) {
      say({ error: String(e) })
    }
  }
}

main()
