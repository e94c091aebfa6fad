using Quorate.Backup.Offline;
using Quorate.CommandLine;
using Quorate.Protocol.SpaceUse;
using Quorate.Tools.Du;

namespace Quorate.Etcdutl.Commands;

/// <summary>The command "du": shows what fills a snapshot, or the database of a data directory. No file is changed.</summary>
internal static class DuCommand
{
    public static int Run(UtlContext context)
    {
        if (context.Arguments.Count is not (1 or 2))
        {
            throw CommandException.BadArguments("du needs a snapshot file or a data directory, and optionally a prefix");
        }

        SpaceRequest request = DuFlags.ToRequest(context.Flags, context.Arguments.ElementAtOrDefault(1) ?? "");
        string path = context.Arguments[0];
        var file = new DatabaseInspector(Directory.Exists(path) ? Path.Join(path, "member", "snap", "db") : path,
            context.Timeout);
        Console.Out.Write(new DuOutput(file.Measure(request), context.Flags.Get(CommonFlags.Format)).ToString());
        return ExitCodes.Success;
    }
}
