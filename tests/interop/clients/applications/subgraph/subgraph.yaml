specVersion: 1.0.0
schema:
  file: schema.graphql
dataSources:
  - kind: ethereum
    name: Chain
    network: mainnet
    source:
      abi: Chain
    mapping:
      kind: ethereum/events
      apiVersion: 0.0.7
      language: wasm/assemblyscript
      file: mapping.ts
      entities: [Block]
      abis:
        - name: Chain
          file: abi.json
      blockHandlers:
        - handler: handleBlock
