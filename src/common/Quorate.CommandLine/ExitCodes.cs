namespace Quorate.CommandLine;

/// <summary>The exit codes of the command-line tools (spec 07 §4.1).</summary>
internal static class ExitCodes
{
    public const int Success = 0;
    public const int Error = 1;
    public const int BadConnection = 2;
    public const int InvalidInput = 3;
    public const int BadFeature = 4;
    public const int Interrupted = 5;

    /// <summary>The code of "import --dry-run --exit-code" for a cluster that differs from the file.</summary>
    public const int Differs = 6;

    /// <summary>
    /// The code of "lock --wait" for a lock that stays held. It is EX_TEMPFAIL of sysexits.h, because "lock" also passes on the
    /// codes of its command, which are mostly low.
    /// </summary>
    public const int LockHeld = 75;

    public const int BadArguments = 128;
}
