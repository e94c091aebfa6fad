namespace Quorate.CommandLine;

/// <summary>
/// A command has failed. The program prints "Error: " and the message to standard error, and ends with the exit code
/// (spec 07 §4).
/// </summary>
internal sealed class CommandException : Exception
{
    public CommandException(int exitCode, string message)
        : this(exitCode, message, null)
    {
    }

    /// <param name="cause">The error of a call that the message describes.</param>
    internal CommandException(int exitCode, string message, Exception? cause)
        : base(message, cause) => ExitCode = exitCode;

    public int ExitCode { get; }

    /// <summary>Creates the exception for invalid arguments.</summary>
    public static CommandException BadArguments(string message) => new(ExitCodes.BadArguments, message);
}
