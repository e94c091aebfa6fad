using System.Globalization;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Runs;

/// <summary>A file system call that is made to fail.</summary>
/// <param name="Number">Which of a machine's file system calls fails, counted across restarts; 0 for none.</param>
internal sealed record FailingCall(long Number, CallFailure Failure)
{
    /// <summary>Reads "NUMBER,FAILURE", as <see cref="ToString"/> writes it.</summary>
    public static FailingCall Parse(string text)
    {
        string[] parts = text.Split(',');
        return new FailingCall(long.Parse(parts[0], CultureInfo.InvariantCulture),
            Enum.Parse<CallFailure>(parts[1], ignoreCase: true));
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Number},{Failure}");
}
