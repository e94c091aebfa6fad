using System.Globalization;
using Quorate.Backup.Offline;
using Quorate.CommandLine;

namespace Quorate.Etcdutl.Commands;

/// <summary>The commands "defrag" and "migrate" (spec 07 §12.4, §12.5).</summary>
internal static class DataDirectoryCommands
{
    private static readonly Flag<string> s_dataDir = Flag.Text("data-dir", "",
        "Data directory to defragment; its member must be stopped (required)").Required();
    private static readonly Flag<string> s_targetVersion = Flag.Text("target-version", "",
        "etcd version to migrate to: 3.5, 3.6 or 3.7 (required)").Suggest("3.5", "3.6", "3.7").Required();
    private static readonly Flag<bool> s_force = Flag.Boolean("force",
        "Set the storage version even if etcdutl does not know the target etcd version, or if that version might be unable "
        + "to read the write-ahead log (not recommended)");

    public static void DefragmentFlags(FlagSet flags) =>
        flags.Add(s_dataDir);

    public static void MigrateFlags(FlagSet flags) => flags
        .Add(s_dataDir.WithHelp("Data directory to migrate; its member must be stopped (required)"), s_targetVersion, s_force);

    public static int Defragment(UtlContext context)
    {
        DirectoryOf(context).Defragment();
        return ExitCodes.Success;
    }

    public static int Migrate(UtlContext context)
    {
        DirectoryOf(context).Migrate(ParseVersion(context.Flags.Get(s_targetVersion)), context.Flags.Get(s_force));
        return ExitCodes.Success;
    }

    private static DatabaseEditor DirectoryOf(UtlContext context) =>
        new(context.Flags.Get(s_dataDir), context.Timeout, UtlContext.Log);

    private static Version ParseVersion(string text)
    {
        string[] parts = text.Split('.');
        if (parts.Length != 2)
        {
            throw CommandException.BadArguments($"wrong target version format, expected \"X.Y\", got {GoText.Quote(text)}");
        }

        foreach (string part in parts)
        {
            if (!GoText.TryInt64(part, out long number, out string error))
            {
                throw CommandException.BadArguments($"failed to parse target version: {error}");
            }

            if (number is < 0 or > int.MaxValue)
            {
                throw CommandException.BadArguments($"failed to parse target version: {part} is out of range");
            }
        }

        var target = new Version(int.Parse(parts[0], CultureInfo.InvariantCulture),
            int.Parse(parts[1], CultureInfo.InvariantCulture));
        if (target < new Version(3, 5))
        {
            throw CommandException.BadArguments($"target version {GoText.Quote(text)} not supported. Minimal \"3.5\"");
        }

        return target;
    }
}
