using Quorate.CommandLine;
using Quorate.Protocol.Transport;

namespace Quorate.Backup.Stores;

/// <summary>Where a backup is, and how its files are stored.</summary>
/// <param name="Location">A folder, or s3://BUCKET/PREFIX.</param>
internal sealed record StoreOptions(string Location)
{
    /// <summary>Whether new files are compressed.</summary>
    public bool Compresses { get; init; } = true;

    /// <summary>The file with the key of an encrypted backup.</summary>
    public string? KeyFile { get; init; }

    public S3Options S3 { get; init; } = new();

    /// <summary>Whether the location is in object storage.</summary>
    public bool IsS3 => Location.StartsWith(BucketClient.Scheme, StringComparison.OrdinalIgnoreCase);

    /// <summary>Makes the store. Nothing is read from it or written to it yet.</summary>
    /// <exception cref="BackupException">The location, the key file or a setting cannot be used.</exception>
    public IBackupStore Open()
    {
        EncryptionKey? key = KeyFile is null ? null : EncryptionKey.Read(KeyFile);
        return new CompressedStore(new EncryptedStore(OpenLocation(), key), Compresses);
    }

    private IBackupStore OpenLocation()
    {
        if (IsS3)
        {
            return new S3Store(Location, S3);
        }

        // A mistyped URL must not become a folder on this host, where the backup would be lost with the host.
        bool looksLikeUrl = Location.Contains("://", StringComparison.Ordinal)
            || Location.StartsWith("s3:", StringComparison.OrdinalIgnoreCase);
        return Location.Length > 0 && !looksLikeUrl
            ? new FolderStore(Location)
            : throw BackupException.InvalidArgument(
                $"{GoText.Quote(UrlLogin.Hide(Location))} is neither a folder nor s3://BUCKET/PREFIX");
    }
}
