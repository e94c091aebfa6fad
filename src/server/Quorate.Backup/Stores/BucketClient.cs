using System.Net;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Xml;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using Quorate.Protocol;
using Quorate.Protocol.Transport;

namespace Quorate.Backup.Stores;

/// <summary>
/// Sends the requests for one prefix in a bucket. It gives each a time limit, retries it after a transient failure, and
/// translates errors into messages that an operator understands. The SDK's own retries are off, because they do not cover the
/// body of a download.
/// </summary>
internal sealed class BucketClient : IDisposable
{
    public const string Scheme = "s3://";

    /// <summary>
    /// The time limit of a request in seconds. An upload gets one second more for every <see cref="SlowestUpload"/> bytes.
    /// </summary>
    private const int AnswerSeconds = 30;

    private const int SlowestUpload = 128 << 10;

    /// <summary>
    /// The maximum number of attempts for a request as long as no request of this client has succeeded. A failure is then more
    /// likely a wrong setting than an outage, and should be reported soon.
    /// </summary>
    private const int FirstAttempts = 3;

    private static readonly TimeSpan s_firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(5);

    private readonly ReloadableS3Credentials _credentials;
    private volatile bool _hasAnswered;

    /// <summary>
    /// The timestamp at which <c>NeedsRestart</c> first saw credentials refused that cannot be reloaded. It is 0 if that has not
    /// happened since the last successful request.
    /// </summary>
    private long _refusedSince;

    /// <param name="location">s3://BUCKET or s3://BUCKET/PREFIX.</param>
    /// <exception cref="BackupException">The location or a setting is wrong.</exception>
    public BucketClient(string location, S3Options options)
    {
        string[] parts = location[Scheme.Length..].TrimEnd('/').Split('/');
        if (parts.Any(part => part is "" or "." or "..")
            || !parts[0].All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '.' or '_'))
        {
            throw BackupException.InvalidArgument(
                $"{UrlLogin.Hide(location)} is not of the form s3://BUCKET/PREFIX; "
                + "the address of the service goes in --s3-endpoint");
        }

        (Name, Prefix, Options) = (parts[0], string.Concat(parts.Skip(1).Select(part => $"{part}/")), options);
        (Client, _credentials) = S3ClientFactory.Create(options);
    }

    public string Name { get; }

    /// <summary>The prefix of all object names of the backup. It is empty, or ends with '/'.</summary>
    public string Prefix { get; }

    public S3Options Options { get; }

    public AmazonS3Client Client { get; }

    public string Location => PathOf("").TrimEnd('/');

    /// <summary>
    /// Returns the S3 error code behind an exception from <see cref="Send"/>; null if the exception has another cause.
    /// </summary>
    public static string? CodeOf(IOException error) => (error.InnerException as AmazonServiceException)?.ErrorCode;

    /// <summary>
    /// Returns the Content-MD5 header for an upload. The service checks it, and buckets with Object Lock require it.
    /// </summary>
    public static string DigestOf(ReadOnlySpan<byte> content) => Convert.ToBase64String(MD5.HashData(content));

    public string PathOf(string name) => $"{Scheme}{Name}/{Prefix}{name}";

    /// <summary>Sends a request until it succeeds, is refused, or has failed for too long.</summary>
    /// <param name="verb">What the request does to the file, such as "read" or "write", for the error message.</param>
    /// <param name="length">The number of bytes that the request uploads, which extends its time limit.</param>
    /// <param name="retries">False for a request that only cleans up, and must not hold up the caller.</param>
    /// <exception cref="IOException">The request did not succeed.</exception>
    /// <exception cref="BackupException">The credentials have stopped working, and cannot be reloaded.</exception>
    public T Send<T>(string verb, string name, Func<CancellationToken, Task<T>> request, long length = 0, bool retries = true)
    {
        long? failingSince = null;
        bool hasReloaded = false;
        TimeSpan pause = s_firstPause;
        for (int attempt = 1; ; attempt++)
        {
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(AnswerSeconds + (length / SlowestUpload)),
                Options.Time);
            try
            {
                T result = request(limit.Token).GetAwaiter().GetResult();
                _hasAnswered = true;
                Volatile.Write(ref _refusedSince, 0);
                return result;
            }
            catch (Exception error) when (error is not (FileNotFoundException or BackupException))
            {
                if (_hasAnswered && !hasReloaded && ConcernsCredentials(error) && _credentials.TryReload())
                {
                    hasReloaded = true;
                    continue;
                }

                // Handle exceptions of any type here. The SDK lets many through, for example those from parsing a response that
                // does not come from S3.
                failingSince ??= Options.Time.GetTimestamp();
                bool gaveUp = _hasAnswered
                    ? Options.Time.GetElapsedTime(failingSince.Value) >= Options.RetryTime
                    : attempt == FirstAttempts || IsTimeout(error);
                if (!retries || gaveUp || !MayPass(error))
                {
                    string message = $"cannot {verb} {PathOf(name).TrimEnd('/')}: {AwsErrorText.WithoutSecrets(Explain(error))}";
                    throw retries && NeedsRestart(error)
                        ? new BackupException($"{message}. Credentials in variables are renewed only by a restart")
                        : new IOException(message, error);
                }
            }

            Task.Delay(pause, Options.Time).GetAwaiter().GetResult();
            pause = DoublingPause.After(pause, s_longestPause);
        }
    }

    /// <summary>
    /// Makes one attempt to begin the download of a file at a byte offset. Returns null if there is no such file.
    /// </summary>
    public async Task<GetObjectResponse?> GetAsync(string name, long offset, CancellationToken cancellation)
    {
        // Without a range, the SDK takes the ETag for an MD5 of the content, which it is not on many services.
        var request = new GetObjectRequest { BucketName = Name, Key = Prefix + name, ByteRange = new($"bytes={offset}-") };
        try
        {
            return await Client.GetObjectAsync(request, cancellation).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error) when (offset == 0 && error.StatusCode == HttpStatusCode.RequestedRangeNotSatisfiable)
        {
            // Only an empty object lacks the byte 0.
            GetObjectMetadataResponse head =
                await Client.GetObjectMetadataAsync(Name, request.Key, cancellation).ConfigureAwait(false);
            var empty =
                new GetObjectResponse { ETag = head.ETag, LastModified = head.LastModified, ResponseStream = Stream.Null };
            head.Metadata.Keys.ToList().ForEach(key => empty.Metadata.Add(key, head.Metadata[key]));
            return empty;
        }
        catch (AmazonS3Exception error) when (error.ErrorCode == "NoSuchKey")
        {
            // Only this error code means that the file is missing. A missing bucket, and a proxy that cannot reach its service,
            // respond with the status 404 too.
            return null;
        }
        catch (AmazonS3Exception error) when (error.ErrorCode == "AccessDenied")
        {
            // Ceph also denies access to a missing object if the permission to list is limited to a prefix. So list the name, and
            // treat the file as missing only if a complete listing lacks it.
            var search = new ListObjectsV2Request { BucketName = Name, Prefix = request.Key, MaxKeys = 1000 };
            ListObjectsV2Response found = await Client.ListObjectsV2Async(search, cancellation).ConfigureAwait(false);
            if (found.IsTruncated != false || (found.S3Objects ?? []).Any(each => each.Key == request.Key))
            {
                throw;
            }

            return null;
        }
    }

    /// <summary>Begins a download; null if there is no such file.</summary>
    public GetObjectResponse? Get(string name) => Send("read", name, cancellation => GetAsync(name, 0, cancellation));

    public PutObjectRequest NewPut(string name, ArraySegment<byte> content) => new()
    {
        BucketName = Name,
        Key = Prefix + name,
        InputStream = new MemoryStream(content.Array!, content.Offset, content.Count, writable: false),
        MD5Digest = DigestOf(content),
        ContentType = "application/octet-stream",
        UseChunkEncoding = false,
    };

    public void Delete(string name, bool retries = true)
    {
        try
        {
            Send("delete", name, cancellation => Client.DeleteObjectAsync(Name, Prefix + name, cancellation), retries: retries);
        }
        catch (IOException error) when (CodeOf(error) == "NoSuchKey")
        {
            // The object is already gone, which is no failure. Google Cloud Storage reports that as an error, unlike AWS.
        }
    }

    public void Dispose() => Client.Dispose();

    /// <summary>Whether a request has failed because the service, or the quota of the bucket, has no room left.</summary>
    public static bool IsFull(Exception error) => error.InnerException is AmazonServiceException refusal
        && (refusal.StatusCode == HttpStatusCode.InsufficientStorage
            || refusal.ErrorCode is "QuotaExceeded" or "XMinioAdminBucketQuotaExceeded");

    private static bool IsTimeout(Exception error) => error is OperationCanceledException or TimeoutException;

    private static bool MayPass(Exception error) => error switch
    {
        InvalidDataException or AmazonServiceException { StatusCode: HttpStatusCode.NotImplemented } => false,
        AmazonServiceException { StatusCode: > 0 and < HttpStatusCode.InternalServerError } refusal =>
            refusal.StatusCode is HttpStatusCode.RequestTimeout or HttpStatusCode.TooManyRequests
            || refusal.ErrorCode is "RequestTimeout" or "BadDigest" or "ConditionalRequestConflict" or "OperationAborted",
        _ => error.InnerException is not AuthenticationException,
    };

    /// <summary>
    /// Whether an error may be cured by reloading the credentials. That includes the SDK's own client exception, which it throws
    /// if a source of credentials fails, such as a role whose source has expired.
    /// </summary>
    private static bool ConcernsCredentials(Exception error) => error is AmazonClientException
        or AmazonServiceException { StatusCode: HttpStatusCode.Unauthorized }
        or AmazonServiceException { ErrorCode: "ExpiredToken" or "InvalidToken" or "InvalidTokenId" or "TokenRefreshRequired" }
        or AmazonServiceException { ErrorCode: "InvalidAccessKeyId" or "SignatureDoesNotMatch" or "AccessDenied" };

    /// <summary>
    /// Whether credentials that cannot be reloaded have been refused for the whole retry time, so that only a restart with new
    /// ones can help. The first refusal starts that time.
    /// </summary>
    private bool NeedsRestart(Exception error) => _credentials.AreFixed && error is AmazonServiceException
        && ConcernsCredentials(error)
        && Interlocked.CompareExchange(ref _refusedSince, Options.Time.GetTimestamp(), 0) is not 0 and long since
        && Options.Time.GetElapsedTime(since) >= Options.RetryTime;

    private string Explain(Exception error)
    {
        string service = UrlLogin.Hide(
            Client.Config.ServiceURL?.TrimEnd('/') ?? $"AWS in {Client.Config.RegionEndpoint.SystemName}");
        return error switch
        {
            AmazonS3Exception { ErrorCode: "NoSuchBucket" } => $"{service} has no bucket {Name}; create it first",
            AmazonS3Exception { ErrorCode: "InvalidAccessKeyId" or "SignatureDoesNotMatch" or "AccessDenied" } refusal =>
                $"{service} refuses the credentials, or they lack this permission ({refusal.ErrorCode})",
            AmazonS3Exception { ErrorCode: "PermanentRedirect" or "AuthorizationHeaderMalformed" } refusal =>
                $"the bucket may be in another region, which --s3-region names ({refusal.ErrorCode}: {refusal.Message})",
            AmazonS3Exception { StatusCode: > 0 } refusal =>
                $"{service} responds with status {(int)refusal.StatusCode} ({refusal.ErrorCode}: {refusal.Message})",
            { InnerException: AuthenticationException cause } =>
                $"no TLS connection to {service}; --s3-cacert names a private CA ({cause.Message})",
            _ when IsTimeout(error) => $"{service} does not respond in time",
            HttpRequestException or IOException => $"the connection to {service} failed ({error.GetBaseException().Message})",
            AmazonUnmarshallingException or XmlException => $"{service} does not respond like S3; check its port",
            { InnerException: { } cause } => $"{error.Message} ({cause.Message})",
            _ => error.Message,
        };
    }
}
