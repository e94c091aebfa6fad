using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>A point in a cluster's history, given as a revision or as a time. Both are null if the user gave neither.</summary>
internal readonly record struct RevisionOrTime(long? Revision, DateTimeOffset? Time)
{
    /// <summary>Declares a flag for a revision. Its value is null if it is not given.</summary>
    public static Flag<long?> RevisionFlag(string name, string help) => Flag.Unsigned(name, 0, help)
        .Where(revision => revision > 0, "must be a revision, which is at least 1").IfSet(revision => revision);

    /// <exception cref="CommandException">Both flags are given.</exception>
    public static RevisionOrTime Read(FlagSet flags, Flag<long?> revision, Flag<DateTimeOffset?> time) =>
        flags.IsSet(revision) && flags.IsSet(time)
            ? throw CommandException.BadArguments($"give --{revision.Name} or --{time.Name}, not both")
            : new RevisionOrTime(flags.Get(revision), flags.Get(time));
}
