//! Client methods for uploading files to the cluster.

use super::{Answer, Call, Client};
use crate::{AddFormat, AddPiece, ClientError, ImportChoices, Lines, UploadBody, add_form::AddForm};
use cluster_api_types::{AddedOutput, Offer, OfferAnswer, PinOptions};
use futures_core::Stream;
use http::{HeaderValue, Method, header};
use std::io;

/// Options for [`Client::add`].
#[derive(Debug, Clone, Default, PartialEq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct AddOptions {
    /// Options for the pin of the root.
    pub pin: PinOptions,
    /// Chunking and DAG layout options. Unset options use the peer's defaults.
    pub import: ImportChoices,
    /// Whether the upload is files and folders or a CAR file.
    pub format: AddFormat,
    /// Whether the blocks go only to the IPFS daemon of the contacted peer.
    pub is_local: bool,
    /// Whether to add the blocks without pinning the root CID.
    pub no_pin: bool,
    /// Whether everything is wrapped in a folder without a name.
    pub wrap: bool,
    /// Whether the response also says how much of each file was read.
    pub progress: bool,
    /// Whether permissions are stored with the content.
    pub preserve_mode: bool,
    /// Whether modification times are stored with the content.
    pub preserve_mtime: bool,
    /// About how many bytes all files have together. With it, a peer refuses early what does not fit.
    pub size: Option<u64>,
}

impl AddOptions {
    fn to_query(&self) -> Vec<(String, String)> {
        let ImportChoices {
            cid_version,
            hash,
            raw_leaves,
            chunker,
            trickle,
            max_file_links,
            max_directory_links,
            max_hamt_fanout,
            inline,
            profile,
            ..
        } = &self.import;
        let number = |number: &Option<usize>| number.map(|number| number.to_string());
        let switch = |is_on: bool| is_on.then(|| "true".to_owned());
        let given = [
            ("format", (self.format == AddFormat::Car).then(|| "car".to_owned())),
            ("local", switch(self.is_local)),
            ("no-pin", switch(self.no_pin)),
            ("wrap-with-directory", switch(self.wrap)),
            ("progress", switch(self.progress)),
            ("preserve-mode", switch(self.preserve_mode)),
            ("preserve-mtime", switch(self.preserve_mtime)),
            ("cid-version", cid_version.map(|version| version.to_string())),
            ("hash", hash.clone()),
            ("raw-leaves", raw_leaves.map(|is_raw| is_raw.to_string())),
            ("chunker", chunker.clone()),
            ("layout", trickle.then(|| "trickle".to_owned())),
            ("max-file-links", number(max_file_links)),
            ("max-directory-links", number(max_directory_links)),
            ("max-hamt-fanout", number(max_hamt_fanout)),
            ("inline", switch(inline.is_some())),
            ("inline-limit", number(inline)),
            ("profile", profile.clone()),
        ];
        let given = given.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
        self.pin.to_query().into_iter().chain(given).collect()
    }
}

impl Client {
    /// Adds files and folders, and lists what was added; the last entry is the root (`POST /add`). `pieces` is read
    /// while the upload runs. If `pieces` yields an error, the upload is aborted and nothing is pinned.
    ///
    /// Pieces cannot be sent twice, so there is no failover: everything goes to the first host that answers
    /// `GET /version`.
    ///
    /// # Errors
    /// [`ClientError`]. Nothing was pinned then, unless the connection failed after the server had pinned the root.
    pub async fn add<S>(&self, options: &AddOptions, pieces: S) -> Result<Lines<AddedOutput>, ClientError>
    where
        S: Stream<Item = io::Result<AddPiece>> + Send + 'static,
    {
        let query = options.to_query();
        let query = query.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let call = Call::new(Method::POST, "/add").query(query);
        Ok(self.upload(call, options.size, pieces).await?.into_lines())
    }

    /// Asks which of up to 1,024 blocks the incremental upload with the random ID `upload` can leave out
    /// (`POST /add/offer`).
    ///
    /// # Errors
    /// [`ClientError`]. Go peers lack the route, and a cluster that has one answers with 501.
    pub async fn offer(&self, upload: u64, offer: &Offer) -> Result<OfferAnswer, ClientError> {
        let call = Call::new(Method::POST, "/add/offer").optional("upload", Some(upload)).json(offer);
        self.object(call).await
    }

    /// Like [`Client::add`], after [offers](Client::offer). `pieces` are a CAR file of the missing blocks, and a
    /// part that names the root (reference/rest-api.md#incremental-uploads). The first line has only the allocations.
    ///
    /// # Errors
    /// As [`Client::add`]; code 412 if blocks that were left out are not stored.
    pub async fn add_incremental(
        &self,
        options: &AddOptions,
        upload: u64,
        pieces: impl Stream<Item = io::Result<AddPiece>> + Send + 'static,
    ) -> Result<Lines<AddedOutput>, ClientError> {
        let query = AddOptions { format: AddFormat::Car, wrap: false, ..options.clone() }.to_query();
        let query = query.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let call = Call::new(Method::POST, "/add").query(query);
        Ok(self.upload_after_offers(call, upload, options.size, pieces).await?.into_lines())
    }

    /// Saves the round trip that finds the host: the offers have shown that the only one answers.
    pub(super) async fn upload_after_offers(
        &self,
        call: Call,
        upload: u64,
        size: Option<u64>,
        pieces: impl Stream<Item = io::Result<AddPiece>> + Send + 'static,
    ) -> Result<Answer, ClientError> {
        let call = call.optional("upload", Some(upload));
        match &self.hosts[..] {
            [host] => self.upload_to(host.clone(), call, size, pieces).await,
            _ => self.upload(call, size, pieces).await,
        }
    }

    /// Sends `pieces` as a form to the first host that answers.
    pub(super) async fn upload(
        &self,
        call: Call,
        size: Option<u64>,
        pieces: impl Stream<Item = io::Result<AddPiece>> + Send + 'static,
    ) -> Result<Answer, ClientError> {
        self.upload_to(self.answering_host().await?, call, size, pieces).await
    }

    async fn upload_to(
        &self,
        host: crate::Host,
        call: Call,
        size: Option<u64>,
        pieces: impl Stream<Item = io::Result<AddPiece>> + Send + 'static,
    ) -> Result<Answer, ClientError> {
        let form = AddForm::new(pieces);
        let content_type = HeaderValue::try_from(form.content_type()).map_err(http::Error::from)?;
        let mut request = self.request(&call)?.map(|_| Box::pin(form) as UploadBody);
        request.headers_mut().insert(header::CONTENT_TYPE, content_type);
        if let Some(size) = size {
            request.headers_mut().insert(AddedOutput::SIZE_HEADER, size.into());
        }
        let response = self.connector.upload(&host, request).await;
        let response = response.map_err(|source| ClientError::Transport { host: host.clone(), source })?;
        Answer::read(&host, &call, response).await
    }

    /// Finds the first reachable host. That needs no scope.
    ///
    /// # Errors
    /// [`ClientError`], also for invalid credentials.
    pub async fn answering_host(&self) -> Result<crate::Host, ClientError> {
        let call = Call::new(Method::GET, "/version");
        let (host, answer) = self.until_admitted(&call).await?;
        match answer {
            // A token may be allowed to add, and not to read.
            Err(error) if error.code() != 403 => Err(error),
            _ => Ok(host.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]

    fn only_options_that_are_set_are_sent() {
        let query = |options: &AddOptions| {
            let pairs: Vec<_> =
                options.to_query().iter().map(|(key, value)| format!("{key}={value}")).collect();
            pairs.join("&")
        };
        assert_eq!(query(&AddOptions::default()), "mode=recursive");
        let mut import = ImportChoices::default();
        import.cid_version = Some(1);
        import.hash = Some("blake3".to_owned());
        import.raw_leaves = Some(false);
        import.chunker = Some("rabin".to_owned());
        import.trickle = true;
        import.max_file_links = Some(2);
        import.max_directory_links = Some(3);
        import.max_hamt_fanout = Some(16);
        import.inline = Some(64);
        import.profile = Some("p".to_owned());
        let mut pin = PinOptions::default();
        pin.name = "n".to_owned();
        let all = AddOptions {
            pin,
            import,
            format: AddFormat::Car,
            is_local: true,
            no_pin: true,
            wrap: true,
            progress: true,
            preserve_mode: true,
            preserve_mtime: true,
            size: None,
        };
        assert_eq!(
            query(&all),
            "name=n&mode=recursive&format=car&local=true&no-pin=true&wrap-with-directory=true&progress=true&preserve-mode=true\
             &preserve-mtime=true&cid-version=1&hash=blake3&raw-leaves=false&chunker=rabin&layout=trickle&max-file-links=2\
             &max-directory-links=3&max-hamt-fanout=16&inline=true&inline-limit=64&profile=p"
        );
    }
}
