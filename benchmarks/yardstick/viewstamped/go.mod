module viewstamped

go 1.21
