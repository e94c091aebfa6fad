using Quorate.Backup.Stores;
using Quorate.CommandLine;
using Quorate.Protocol.Transport;

namespace Quorate.Etcdutl.Commands;

/// <summary>The flags that say how the files of a backup are stored and reached.</summary>
internal static class BackupStoreFlags
{
    private static readonly Flag<string> s_encryptionKeyFile = Flag.Text("encryption-key-file", "",
        "File with the encryption key of the backup");
    private static readonly Flag<string> s_s3Endpoint = Flag.Text("s3-endpoint", "",
        "URL of an S3-compatible service; by default the URL in $AWS_ENDPOINT_URL, or else Amazon S3");
    private static readonly Flag<string> s_s3Region = Flag.Text("s3-region", "",
        "Region of the bucket; by default the region in $AWS_REGION, $AWS_DEFAULT_REGION or the AWS profile, or else us-east-1");
    private static readonly Flag<string> s_s3CaCert = Flag.Text("s3-cacert", "",
        "File with the CA certificates that verify the S3 service");
    private static readonly Flag<bool> s_s3VirtualHosted = Flag.Boolean("s3-virtual-hosted",
        "Put the bucket name in the host name of requests to a custom S3 endpoint instead of in their path. For Amazon S3, that "
        + "is the default");
    private static readonly Flag<TimeSpan> s_s3RetryTime = Flag.Duration("s3-retry-time", "1m0s",
        "How long a failing request to S3 is retried during an outage");
    private static readonly Flag<string> s_compression = Flag.Choice("compression", "gzip", ["gzip", "none"],
        "Compression of new backup files: gzip or none");

    /// <summary>Adds the flags of a command that reads a backup.</summary>
    public static void Add(FlagSet flags) => flags
        .Add(s_encryptionKeyFile, s_s3Endpoint, s_s3Region, s_s3CaCert, s_s3VirtualHosted, s_s3RetryTime);

    /// <summary>Adds the flags of a command that writes a backup.</summary>
    public static void AddForWriting(FlagSet flags) =>
        Add(flags.Add(s_compression));

    /// <summary>The store at a location, for a command with the flags of <see cref="Add"/>.</summary>
    public static IBackupStore Open(FlagSet flags, string location) => Read(flags, location).Open();

    /// <summary>
    /// Opens the store at a location for a command with the flags of <see cref="AddForWriting"/>. To keep other writers out, the
    /// caller must then claim the store.
    /// </summary>
    public static IBackupStore OpenForWriting(FlagSet flags, string location) => (Read(flags, location) with
    {
        Compresses = flags.Get(s_compression) == "gzip",
    }).Open();

    private static StoreOptions Read(FlagSet flags, string location)
    {
        var options = new StoreOptions(location)
        {
            KeyFile = ReadText(flags, s_encryptionKeyFile),
            S3 = new S3Options
            {
                Endpoint = ReadText(flags, s_s3Endpoint),
                Region = ReadText(flags, s_s3Region),
                AuthorityFile = ReadText(flags, s_s3CaCert),
                IsVirtualHosted = flags.Get(s_s3VirtualHosted),
                RetryTime = flags.Get(s_s3RetryTime),
            },
        };

        // A user who gives --s3-endpoint with a location like "bucket/prefix" has forgotten "s3://". That is refused, because the
        // location would be taken as a folder on this host.
        return options.IsS3 || options.S3.Endpoint is null
            ? options
            : throw CommandException.BadArguments(
                $"--s3-endpoint needs s3://BUCKET/PREFIX, and {UrlLogin.Hide(location)} is a folder");
    }

    /// <summary>
    /// Returns the value of a flag; null if it is not given. An empty value is refused, because it usually comes from a shell
    /// variable that is not set, and ignoring it would silently drop a setting.
    /// </summary>
    private static string? ReadText(FlagSet flags, Flag<string> flag) => flags.Get(flag) switch
    {
        "" when flags.IsSet(flag) => throw CommandException.BadArguments($"--{flag.Name} is empty"),
        "" => null,
        var text => text,
    };
}
