release: 1
class: shop
