//! Has no code. It turns on each feature of a library that only some of the three programs need. If a
//! feature differed, installing the second program would build that library again, and all that depend on it.
