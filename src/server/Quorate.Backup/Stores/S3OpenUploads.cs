using Amazon.S3.Model;

namespace Quorate.Backup.Stores;

/// <summary>
/// Begins and ends the multipart uploads of a writer. The parts of an abandoned upload do not appear in a listing of objects, but
/// their storage is still billed. So every upload within the backup's series that this writer is not working on is aborted.
/// </summary>
internal sealed class S3OpenUploads(BucketClient bucket)
{
    private const int MostPages = 100;

    private readonly Lock _gate = new();
    private readonly HashSet<string> _active = [];

    /// <summary>Returns the ID of a new upload.</summary>
    public string Begin(InitiateMultipartUploadRequest request, string name)
    {
        lock (_gate)
        {
            string id = bucket.Send("write", name, token => bucket.Client.InitiateMultipartUploadAsync(request, token)).UploadId;
            _active.Add(id);
            AbortAbandoned();
            return id;
        }
    }

    public void End(string name, string id, bool isComplete)
    {
        lock (_gate)
        {
            _active.Remove(id);
        }

        if (!isComplete)
        {
            TryAbort(name, id);
        }
    }

    /// <summary>
    /// Aborts the uploads that this writer is not working on. Errors are ignored, because neither an outage nor a missing
    /// permission for this cleanup may stop a backup.
    /// </summary>
    public void AbortAbandoned()
    {
        // Consider only names that begin like the backup's own files. Other uploads may belong to somebody else who uses the
        // bucket.
        string own = bucket.Prefix + StoredFileNames.HistoryPrefix;
        var request = new ListMultipartUploadsRequest { BucketName = bucket.Name, Prefix = own };
        for (int page = 0; page < MostPages && TryList(request) is { } listed; page++)
        {
            foreach (MultipartUpload upload in listed.MultipartUploads ?? [])
            {
                if (upload.Key.StartsWith(request.Prefix, StringComparison.Ordinal) && !_active.Contains(upload.UploadId))
                {
                    TryAbort(upload.Key[bucket.Prefix.Length..], upload.UploadId);
                }
            }

            if (listed.IsTruncated != true)
            {
                return;
            }

            (request.KeyMarker, request.UploadIdMarker) = (listed.NextKeyMarker, listed.NextUploadIdMarker);
        }
    }

    private ListMultipartUploadsResponse? TryList(ListMultipartUploadsRequest request) =>
        Try(cancellation => bucket.Client.ListMultipartUploadsAsync(request, cancellation));

    private void TryAbort(string name, string id) =>
        Try(cancellation => bucket.Client.AbortMultipartUploadAsync(bucket.Name, bucket.Prefix + name, id, cancellation));

    private T? Try<T>(Func<CancellationToken, Task<T>> request)
        where T : class
    {
        try
        {
            return bucket.Send("clean up", "", request, retries: false);
        }
        catch (IOException)
        {
            // The cleanup is tried again at the next multipart upload, or at the next start.
            return null;
        }
    }
}
