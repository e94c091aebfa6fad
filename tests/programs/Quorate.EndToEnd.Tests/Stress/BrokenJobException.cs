using Xunit.Sdk;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Says which job failed, and where.</summary>
internal sealed class BrokenJobException : Exception
{
    public BrokenJobException(string job, string place, string reason)
        : base($"job \"{job}\" on {place}: {reason}")
    {
    }

    private BrokenJobException(string message)
        : base(message)
    {
    }

    /// <summary>Attributes failed assertions to a job.</summary>
    public static void Check(string job, string place, Action assertions)
    {
        try
        {
            assertions();
        }
        catch (XunitException error)
        {
            throw new BrokenJobException(job, place, error.Message);
        }
    }

    /// <summary>Waits for jobs, and reports all that fail instead of only the first.</summary>
    public static async Task WhenAll(IEnumerable<Task> jobs)
    {
        Task all = Task.WhenAll(jobs);
        try
        {
            await all;
        }
        catch (BrokenJobException)
        {
            throw new BrokenJobException(
                string.Join('\n', all.Exception!.InnerExceptions.Select(each => each.Message).Distinct()));
        }
    }
}
