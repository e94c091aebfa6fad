using Amazon.Runtime;

namespace Quorate.Backup.Stores;

/// <summary>How object storage is reached. What is null comes from the AWS_* variables and the profile files.</summary>
internal sealed record S3Options
{
    /// <summary>The URL of the service; AWS itself if neither this nor the environment names one.</summary>
    public string? Endpoint { get; init; }

    public string? Region { get; init; }

    /// <summary>The file with the CA certificates that verify the service, instead of those of the system.</summary>
    public string? AuthorityFile { get; init; }

    /// <summary>Whether the bucket is a part of the endpoint's host name, and not of the path.</summary>
    public bool IsVirtualHosted { get; init; }

    /// <summary>
    /// How long a request is retried after its first transient failure. This applies once any request has succeeded; before that,
    /// only a few attempts are made.
    /// </summary>
    public TimeSpan RetryTime { get; init; } = TimeSpan.FromMinutes(1);

    public AWSCredentials? Credentials { get; init; }

    /// <summary>
    /// The size in bytes of each of the first 5,000 parts of a multipart upload; later parts are larger. One part at a time is
    /// held in memory. S3 requires at least 5 MiB.
    /// </summary>
    public int PartLength { get; init; } = 16 << 20;

    /// <summary>The maximum number of object names that one request of a listing asks for.</summary>
    public int PageLength { get; init; } = 1000;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Wraps or replaces the handler that sends the requests.</summary>
    public Func<HttpMessageHandler, HttpMessageHandler> WrapHandler { get; init; } = handler => handler;
}
