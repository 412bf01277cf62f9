FROM busybox
COPY run ask frontend api db /shop/
ENTRYPOINT ["/shop/run"]
