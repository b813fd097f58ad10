apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: buoys.sea.example.com
spec:
  group: sea.example.com
  scope: Cluster
  names: {kind: Buoy, plural: buoys, singular: buoy, shortNames: [by], categories: [marks]}
  versions:
  - name: v1beta1
    served: true
    storage: false
    schema:
      openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              colour: {type: string}
              lit: {type: boolean}
              due: {type: string}
          status:
            type: object
            default: {phase: Adrift}
            properties:
              phase: {type: string}
    subresources: {status: {}}
    selectableFields: [{jsonPath: .spec.colour}]
    additionalPrinterColumns:
    - {name: Colour, type: string, jsonPath: .spec.colour}
    - {name: Lit, type: boolean, jsonPath: .spec.lit, priority: 1}
    - {name: Due, type: date, jsonPath: .spec.due}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
