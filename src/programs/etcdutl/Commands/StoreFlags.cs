using Quorate.Backup.Stores;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>The flags that say how the files of a backup are stored and reached.</summary>
internal static class StoreFlags
{
    /// <summary>Adds the flags of a command that reads a backup.</summary>
    public static void Add(FlagSet flags) => flags
        .Add("encryption-key-file", FlagSet.Kind.Text, "", "File with the encryption key of the backup")
        .Add("s3-endpoint", FlagSet.Kind.Text, "",
            "URL of an S3-compatible service; by default the URL in $AWS_ENDPOINT_URL, or else Amazon S3")
        .Add("s3-region", FlagSet.Kind.Text, "",
            "Region of the bucket; by default the region in $AWS_REGION or the AWS profile, or else us-east-1")
        .Add("s3-cacert", FlagSet.Kind.Text, "", "File with the CA certificates that verify the S3 service")
        .Add("s3-virtual-hosted", FlagSet.Kind.Boolean, "false",
            "Put the bucket name in the host name of S3 requests instead of in their path")
        .Add("s3-retry-time", FlagSet.Kind.Duration, "1m0s", "How long a failing request to S3 is retried during an outage");

    /// <summary>Adds the flags of a command that writes a backup.</summary>
    public static void AddForWriting(FlagSet flags) =>
        Add(flags.Add("compression", FlagSet.Kind.Text, "gzip", "Compression of new backup files: gzip or none"));

    /// <summary>The store at a location, for a command with the flags of <see cref="Add"/>.</summary>
    public static IBackupStore Open(FlagSet flags, string location) => Read(flags, location).Open();

    /// <summary>The store at a location, not yet claimed, for a command with the flags of <see cref="AddForWriting"/>.</summary>
    public static IBackupStore OpenForWriting(FlagSet flags, string location) => (Read(flags, location) with
    {
        Compresses = flags.Text("compression") switch
        {
            "gzip" => true,
            "none" => false,
            var other => throw CommandException.BadArguments($"--compression must be gzip or none, not {GoText.Quote(other)}"),
        },
    }).Open();

    private static StoreOptions Read(FlagSet flags, string location)
    {
        var options = new StoreOptions(location)
        {
            KeyFile = ReadText(flags, "encryption-key-file"),
            S3 = new S3Options
            {
                Endpoint = ReadText(flags, "s3-endpoint"),
                Region = ReadText(flags, "s3-region"),
                AuthorityFile = ReadText(flags, "s3-cacert"),
                IsVirtualHosted = flags.Boolean("s3-virtual-hosted"),
                RetryTime = flags.Duration("s3-retry-time"),
            },
        };

        // "--to bucket/prefix --s3-endpoint URL" must not back up to a folder on this host.
        return options.IsS3 || options.S3.Endpoint is null
            ? options
            : throw CommandException.BadArguments($"--s3-endpoint needs s3://BUCKET/PREFIX, and {location} is a folder");
    }

    /// <summary>Null if the flag is not given. An empty value, as from an unset variable, must not count as that.</summary>
    private static string? ReadText(FlagSet flags, string name) => flags.Text(name) switch
    {
        "" when flags.IsSet(name) => throw CommandException.BadArguments($"--{name} is empty"),
        "" => null,
        var text => text,
    };
}
