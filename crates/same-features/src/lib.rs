//! Has no code. It turns on features of libraries that `cluster-service` has anyway. If one of them differed, installing
//! `cluster-ctl` would build that library a second time, and all that depend on it.
