// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"keelson.io/keelson/etcdapi/autojoin"
)

// seekerHears returns the answers on which a process without data decides.
func (b Bug) seekerHears(h *host, answers []autojoin.Answer) []autojoin.Answer {
	for i, a := range answers {
		switch other := h.world.fleet.addresses[a.URL]; {
		case b == bugSilentIsEmpty && a.State == autojoin.Silent && other != nil:
			answers[i] = autojoin.Answer{URL: a.URL, State: autojoin.Empty, Name: other.name, ClusterID: clusterID}
		case b == bugVotedIsUnused && a.State == autojoin.Running && h.clusterID == clusterID && !h.setAside && h.damage == nil:
			answers[i].State = autojoin.Unused
		}
	}
	return answers
}

// join is the leader's decision about a request.
func (b Bug) join(h *host, l autojoin.Leader, r autojoin.Request, answers []autojoin.Answer) autojoin.Step {
	if b == bugRemovesSilent || b == bugReplacesLiving {
		for _, p := range h.node.log.Log().Progress() {
			named := h.world.fleet.added[p.ID].Name == r.Name
			removesSilent := b == bugRemovesSilent && !named && !p.RecentActive
			replacesLiving := b == bugReplacesLiving && named && p.Match > 0 && p.RecentActive
			if removesSilent || replacesLiving {
				return autojoin.Step{Do: autojoin.Remove, ID: p.ID}
			}
		}
	}
	step := l.Join(r, answers)
	if b == bugNeverAdds && step.Do == autojoin.Add {
		return autojoin.Step{Do: autojoin.Wait}
	}
	return step
}

// promote is the leader's decision about a learner.
func (b Bug) promote(l autojoin.Leader, id uint64) autojoin.Step {
	step := l.Promote(id)
	promotesAny := b == bugPromotesAny && step.Do == autojoin.Refuse
	promotesEarly := b == bugPromotesEarly && step.Do == autojoin.Wait
	if promotesAny || promotesEarly {
		return autojoin.Step{Do: autojoin.Promote, ID: id}
	}
	return step
}
