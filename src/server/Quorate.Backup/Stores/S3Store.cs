using Amazon.S3.Model;

namespace Quorate.Backup.Stores;

/// <summary>The files of a backup under a prefix in a bucket of S3, or of a service with the same API.</summary>
internal sealed class S3Store : IBackupStore
{
    private readonly BucketClient _bucket;
    private readonly S3OpenUploads _uploads;
    private S3WriterLock? _claim;

    /// <exception cref="BackupException">The location or a setting is wrong.</exception>
    public S3Store(string location, S3Options options)
    {
        _bucket = new BucketClient(location, options);
        _uploads = new S3OpenUploads(_bucket);
    }

    public string Location => _bucket.Location;

    private S3WriterLock Claimed => _claim ?? throw new InvalidOperationException($"{Location} was not claimed");

    public IReadOnlyList<StoredFile> List(string prefix) => List(prefix, delimiter: null);

    public IReadOnlyList<string> ListTop() => [.. List("", delimiter: "/").Select(file => file.Name)];

    public Stream Open(string name) => _bucket.Get(name) is { } response
        ? new S3Download(_bucket, name, response)
        : throw new FileNotFoundException($"{_bucket.PathOf(name)}: no such file");

    public IDisposable Claim()
    {
        _claim = new S3WriterLock(_bucket, released: () => _claim = null);
        _uploads.AbortAbandoned();
        return _claim;
    }

    public AtomicFileWriter Create(string name) => new S3Upload(_bucket, Claimed, _uploads, name);

    public void Delete(string name)
    {
        Claimed.ConfirmUnlessRecent();
        _bucket.Delete(name);
    }

    public void Dispose()
    {
        _claim?.Dispose();
        _bucket.Dispose();
    }

    /// <summary>
    /// Lists the objects under a prefix, through all pages. With a delimiter, each directory is listed as one file of length 0.
    /// </summary>
    private List<StoredFile> List(string prefix, string? delimiter)
    {
        var files = new List<StoredFile>();
        var tokens = new HashSet<string>();
        var request = new ListObjectsV2Request
        {
            BucketName = _bucket.Name,
            Prefix = _bucket.Prefix + prefix,
            Delimiter = delimiter,
            MaxKeys = _bucket.Options.PageLength,
        };
        do
        {
            ListObjectsV2Response page = _bucket.Send("list", prefix, token => _bucket.Client.ListObjectsV2Async(request, token));

            // Leave out names that end with '/'. The web consoles of storage services create such empty objects to represent
            // directories.
            files.AddRange((page.S3Objects ?? []).Where(each => !each.Key.EndsWith('/'))
                .Select(each => new StoredFile(each.Key[_bucket.Prefix.Length..], each.Size ?? 0)));
            files.AddRange((page.CommonPrefixes ?? []).Select(each => new StoredFile(each[_bucket.Prefix.Length..^1], 0)));
            request.ContinuationToken = page.IsTruncated == true ? page.NextContinuationToken ?? "" : null;
            if (page.IsTruncated is null || (request.ContinuationToken is { } next && (next.Length == 0 || !tokens.Add(next))))
            {
                // Fail instead of returning an incomplete listing, which would look like a backup that has lost files.
                throw new IOException($"cannot list {Location}: the service does not send a whole listing as S3 does");
            }
        }
        while (request.ContinuationToken is not null);

        // Leave out lock files, including those of a backup folder that was copied here. Remove duplicates, because some services
        // repeat a name on the next page.
        return [.. files.Where(file => file.Name != S3WriterLock.Name && !FolderWriterLock.Owns(file.Name))
            .DistinctBy(file => file.Name).OrderBy(file => file.Name, StringComparer.Ordinal)];
    }
}
