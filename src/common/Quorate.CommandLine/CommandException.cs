namespace Quorate.CommandLine;

/// <summary>
/// A command has failed. The program prints "Error: " and the message to standard error, and ends with the exit code
/// (spec 07 §4).
/// </summary>
public sealed class CommandException(int exitCode, string message) : Exception(message)
{
    public int ExitCode => exitCode;

    /// <summary>Creates the exception for invalid arguments.</summary>
    public static CommandException BadArguments(string message) => new(ExitCodes.BadArguments, message);
}
