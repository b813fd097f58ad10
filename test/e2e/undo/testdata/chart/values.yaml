image: shop:1
mode: safe
disk: true
settings: true
labels: {}
